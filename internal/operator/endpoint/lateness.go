package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/eventtime/splittime"
)

// wakeNoticeMillis is the least time between two notices about splits that wake up. Each notice reaches all later
// subtasks, and of 10,000 sparse partitions, hundreds can wake up in a second.
const wakeNoticeMillis = 1000

// lateCauses tells later operators why the records of a source or an assigner may be late. Only their warnings use it.
type lateCauses struct {
	disordered bool
	// nextWake is the wall clock in ms from which the next split that wakes up is reported.
	nextWake int64
	splits   int
}

// observe is called between splittime.Tracker.OnBatch and the emission of the batch.
func (l *lateCauses) observe(c *stage.Context, splits *splittime.Tracker, now int64) {
	batch := splits.LastBatch()
	if batch.Disordered && !l.disordered {
		l.disordered = true
		c.Notify(inputtime.Disordered, 0)
	}
	if batch.Woke && now >= l.nextWake {
		l.nextWake = now + wakeNoticeMillis
		c.Notify(inputtime.SplitWoke, batch.Watermark)
	}
}

// addSplit counts a split of a source. Two are enough to show that an assigner mixes splits.
func (l *lateCauses) addSplit(c *stage.Context) {
	if l.splits < 2 && c.TimeOrigin().FeedsAssigner {
		l.splits++
		c.Notify(inputtime.SplitAdded, 0)
	}
}
