package observe

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/stage"
)

// gauge sums a gauge over the subtasks and the enumerator of an operator.
func (f *facts) gauge(operator, name string) (total int64) {
	for _, m := range f.state.Metrics[operator] {
		total += m.Gauge(name)
	}
	if m := f.state.Enumerators[operator]; m != nil {
		total += m.Gauge(name)
	}
	return total
}

// waitingForLoad returns an operator that pauses its first input, or "".
func (f *facts) waitingForLoad() string {
	for _, o := range f.Operators {
		if f.gauge(o.ID, stage.WaitingGauge) > 0 {
			return o.ID
		}
	}
	return ""
}

// loads describes the progress of each source whose initial load is awaited.
func (f *facts) loads() (all []rest.Finding) {
	for _, o := range f.Operators {
		if f.gauge(o.ID, stage.LoadingGauge) == 0 {
			continue
		}
		x := rest.Finding{
			Level: rest.LevelInfo, Rule: "loading", Operator: o.ID,
			Summary: fmt.Sprintf("Loading: %s has read %s records", f.name(o.ID), humanize.Thousands(o.RecordsOut)),
			Advice:  "Table sinks and live reads wait for the end of the load.",
		}
		if pending := f.gauge(o.ID, stage.LoadPendingGauge); pending > 0 {
			x.Summary += fmt.Sprintf(", and about %s remain", humanize.Thousands(pending))
		}
		if waiting := f.waitingForLoad(); waiting != "" {
			x.Advice = fmt.Sprintf("The first stream of %s is paused until its second stream is loaded.", f.name(waiting))
		}
		all = append(all, x)
	}
	return all
}
