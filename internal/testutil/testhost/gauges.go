package testhost

import (
	"math"

	"github.com/weirstream/weir/internal/host/remote/frame"
)

// gaugeID identifies a gauge. The subtask of the master's gauges is masterSubtask.
type gaugeID struct {
	subtask        int
	operator, name string
}

const masterSubtask = -1

// MasterGauge returns the last value of a gauge of the master, as an int64 or a string, or nil.
func (h *Host) MasterGauge(operator, name string) any { return h.Gauge(masterSubtask, operator, name) }

// Gauge returns the last value of a gauge of an operator's subtask, as an int64 or a float64, or nil.
func (h *Host) Gauge(subtask int, operator, name string) any {
	value, _ := h.gauges.Load(gaugeID{subtask, operator, name})
	return value
}

// storeGauges handles a Metrics frame.
func (h *Host) storeGauges(subtask int, f *frame.Fields) {
	for len(f.Rest()) > 0 {
		id := gaugeID{subtask, f.Text(), f.Text()}
		switch f.Int() {
		case frame.TextGauge:
			h.gauges.Store(id, f.Text())
		case frame.FloatGauge:
			h.gauges.Store(id, math.Float64frombits(uint64(f.Int())))
		default:
			h.gauges.Store(id, f.Int())
		}
	}
}
