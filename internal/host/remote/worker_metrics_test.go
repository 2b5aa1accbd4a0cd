package remote

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/observe"
)

func TestAQuietTaskReportsOnce(t *testing.T) {
	var filter progressFilter
	var times observe.Utilization
	for i, step := range []struct {
		records       int64
		busy          time.Duration
		needed, quiet bool
	}{
		{1, 0, true, false}, {1, 0, true, true}, {1, time.Millisecond, false, true},
		{2, 0, true, false}, {2, 0, true, true}, {2, time.Second, true, false}, {2, time.Second, true, false},
	} {
		times.Busy += step.busy
		times.Idle += time.Second - step.busy
		p := &progress{Utilization: times, Operators: map[string]operatorProgress{"a": {In: step.records}}}
		needed := filter.needs(taskProgress{"a": p})
		staysIdle := p.utilizationAt(p.received.Add(time.Minute)).Idle == times.Idle+time.Minute
		if needed != step.needed || staysIdle != step.quiet {
			t.Errorf("step %d: needed is %t and quiet is %t, want %+v", i, needed, staysIdle, step)
		}
	}
}
