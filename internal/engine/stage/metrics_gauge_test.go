package stage

import (
	"maps"
	"strconv"
	"testing"

	"github.com/weirstream/weir/connector"
)

// DropGauges visits each entry of gaugeNames, which must not grow with the splits.
func TestGaugesOfASplitAreDroppedByName(t *testing.T) {
	var m Metrics
	m.SetGauge(GaugeID{Name: "lag"}, 7)
	for i := range 1000 {
		split := strconv.Itoa(i)
		m.SetGauge(GaugeID{"lag", split}, 1)
		m.SetGauge(GaugeID{"lag", split}, 2)
		m.SetGauge(GaugeID{"size", split}, 3)
		m.SetGauge(GaugeID{"unset", split}, connector.UnknownGauge)
	}
	if len(m.gaugeNames) != 2 {
		t.Errorf("%d names, want 2", len(m.gaugeNames))
	}
	for i := range 1000 {
		m.DropGauges(strconv.Itoa(i))
	}
	if want := map[GaugeID]int64{{Name: "lag"}: 7}; !maps.Equal(m.Gauges(), want) || len(m.gaugeNames) != 1 {
		t.Errorf("the gauges %v and the names %v remain, want %v", m.Gauges(), m.gaugeNames, want)
	}
}
