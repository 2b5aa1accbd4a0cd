package command

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/savepoint"
)

// explainDedupe follows docs/internals/format/aggregates.md.
func (k *keyState) explainDedupe() string {
	if k.has("seen") {
		return fmt.Sprintf("remembers a record that passed at %s on the wall clock, and drops duplicates until its "+
			"time to live ends and no copy can wait in a backlog", plain(k.states["seen"].first.Accessed))
	}
	var newest, passed int64
	k.each("passed", func(e savepoint.Entry) { // The entries of this map have no order.
		if at := k.number(e.Value); passed == 0 || at > newest {
			newest = at
		}
		passed++
	})
	k.require(passed > 0)
	ttl := strings.TrimPrefix(k.declared("passed").Detail, "ttl ")
	forgotten := timeAfter(newest, k.duration(ttl)) - 1
	// The watermark that Dedupe stores is that of its input less the allowed lateness.
	return fmt.Sprintf("remembers %s that passed, the newest at %s, and drops duplicates within %s of it until the "+
		"watermark, less any allowed lateness, is %s (%s)",
		humanize.Count(passed, "record"), timeText(newest), ttl, timeText(forgotten), k.progressTo(forgotten))
}

// explainRunning follows docs/internals/format/aggregates.md.
func (k *keyState) explainRunning() string {
	if k.has("pending") {
		return "holds a result that a run in batch mode has yet to emit"
	}
	return "holds the running result, and nothing waits"
}
