package testhost

import "github.com/weirstream/weir/internal/host/remote/frame"

// MasterGauge returns the last value of a gauge of the master, as an int64 or a string, or nil.
func (h *Host) MasterGauge(operator, name string) any {
	value, _ := h.gauges.Load([2]string{operator, name})
	return value
}

// storeGauges handles a Metrics frame of the master.
func (h *Host) storeGauges(f *frame.Fields) {
	for len(f.Rest()) > 0 {
		key := [2]string{f.Text(), f.Text()}
		if f.Bool() {
			h.gauges.Store(key, f.Text())
		} else {
			h.gauges.Store(key, f.Int())
		}
	}
}
