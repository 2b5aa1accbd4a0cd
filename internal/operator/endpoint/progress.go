package endpoint

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
)

// progress reports what a subtask of a source or of an assigner has done in this attempt. Later operators need that to
// tell an input that moves on from one that was merely read later.
type progress struct {
	// hasRecords and advanced are true once the notice of that name has been sent.
	hasRecords, advanced bool
}

// noteBatch is called before each batch is emitted.
func (p *progress) noteBatch(c *stage.Context) {
	if !c.ScheduledRun {
		return
	}
	c.TimeOrigin().Flow.Count()
	if !p.hasRecords {
		p.hasRecords = true
		c.Notify(inputtime.HasRecords, 0)
	}
}

// noteWatermark is called before each watermark is passed on. isNew is false while the subtask only has watermarks from
// a snapshot.
func (p *progress) noteWatermark(c *stage.Context, isNew bool) {
	if isNew && !p.advanced {
		p.advanced = true
		c.Notify(inputtime.Advanced, 0)
	}
}
