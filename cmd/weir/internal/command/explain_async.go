package command

import (
	"fmt"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/savepoint"
)

// explainRetries follows docs/internals/format/async.md.
func (k *keyState) explainRetries() string {
	backlog, failure := k.states["backlog"].first.Value, k.states["last-failure"].first.Value
	records := k.number(backlog, "Records")
	waiting := fmt.Sprintf("holds %s%s has waited for a retry since %s on the wall clock",
		humanize.Count(records, "record"), firstOf(records), timeText(k.number(backlog, "Since")))
	// The timer is also set during a call, and for the end of the record's time.
	at, ok := k.timer(savepoint.ProcessingTimers)
	k.require(ok)
	message, _ := fieldOf(failure, "Error").(string)
	// No attempt is counted if the last call was for an earlier record of the key.
	cause := fmt.Sprintf("the key's last call failed with %q", message)
	if calls := k.number(failure, "Attempts"); calls > 0 {
		cause = fmt.Sprintf("its call number %d failed with %q", calls, message)
	}
	return clauses(waiting, cause, "it is next considered at "+timeText(at))
}
