package observe

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/rest"
)

// slowCall is the age from which a running asynchronous call is slow. Quicker calls limit a subtask by their number, so
// a hot key remains the likelier cause. docs/reference/metrics.md states it too.
const slowCall = 50 * time.Millisecond

// slowCalls is describeBottleneck for a subtask that has waited for a slow call in half of the recent readings. Such a
// subtask is busy however few records it gets.
func (f *facts) slowCalls(b bottleneck) (x rest.Finding, found bool) {
	recent := f.trend.readings[slices.Index(f.trend.readings, f.recent.from)+1:]
	var slow int
	var longest time.Duration
	for _, r := range recent {
		t := r.tasks[b.stage.ID][b.subtask]
		// The calls belong to the first operator. They also seem to age while a chained operator keeps the task.
		if t.working && t.operator == 0 && t.callAge >= slowCall {
			slow++
			longest = max(longest, t.callAge)
		}
	}
	if slow == 0 || 2*slow < len(recent) {
		return x, false
	}
	return rest.Finding{
		Rule: "slow-calls", Operator: b.stage.ID, Subtask: &b.subtask,
		Summary: fmt.Sprintf("%s waits for slow calls on subtask %d, one of them for at least %s",
			f.name(b.stage.ID), b.subtask, humanize.Duration(longest)),
		Advice: "The service is slow or does not answer. If that affects only some keys, shorten stream.AsyncTimeout, " +
			"and let those keys wait with stream.AsyncRetryLater. Otherwise raise stream.AsyncLimit, if the service " +
			"can take more. In a KeyedAsyncMap, a key has one call at a time, so a frequent key needs faster calls.",
	}, true
}
