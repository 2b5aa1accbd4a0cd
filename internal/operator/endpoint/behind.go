package endpoint

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/watermark"
)

// recordsBehind is how many records in a row must be behind a restored watermark for a warning. Correct jobs have late
// records too, so a few prove nothing. A slow job need not wait for that many: an operator that drops one names the
// same remedy at once.
const recordsBehind = 1000

// behindCheck warns if the records after a restore stay behind the restored watermark. That is the only sign of a
// change within a timestamp function. The zero value checks nothing.
type behindCheck struct {
	restored int64
	// left is how many more records must be behind. It is 0 once the check has ended.
	left int
}

func newBehindCheck(restored int64) behindCheck {
	if restored == watermark.None {
		return behindCheck{}
	}
	return behindCheck{restored: restored, left: recordsBehind}
}

// observe takes the times of the next batch.
func (b *behindCheck) observe(c *stage.Context, times []int64) {
	if b.left == 0 {
		return
	}
	// A record without a time is not late either.
	onTime := func(at int64) bool { return at > b.restored || at == watermark.None }
	if slices.ContainsFunc(times, onTime) {
		b.left = 0
		return
	}
	b.left = max(0, b.left-len(times))
	if b.left == 0 {
		health.WarnOnce(c.Context, "the first records after the restore are behind the restored watermark, so they are late; "+snapshot.DiscardRemedy)
	}
}
