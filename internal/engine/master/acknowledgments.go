package master

import (
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// declareAcknowledgments implements connector.DeclareAcknowledgments.
func (e *enumerator) declareAcknowledgments() {
	e.acknowledges.Store(true)
	const onlyCopy = "checkpoints hold the only copy of the records that this source acknowledges, but "
	switch o := e.options; {
	case o.Dir == checkpoint.Memory:
		health.WarnOnce(e.ctx, onlyCopy+"they end with the process: outside tests, use a checkpoint directory")
	case o.Retention == checkpoint.DeleteOnCancel || o.Retention == checkpoint.DeleteAtEnd:
		health.WarnOnce(e.ctx, onlyCopy+"a cancellation deletes them: retain the checkpoints")
	}
}

// costlyCheckpoint is the size in bytes from which a full checkpoint noticeably delays an acknowledgment.
const costlyCheckpoint = 4 << 20

// requestCheckpoint implements connector.RequestCheckpoint.
func (m *Master) requestCheckpoint(e *enumerator) {
	defer m.coordinator.WantCheckpoint()
	if !e.acknowledges.Load() {
		return
	}
	m.requests.Add(1)
	if m.cfg.Checkpoint.Incremental {
		return
	}
	if last := m.coordinator.Status().Last; last != nil && last.Kind == snapshot.Checkpoint && last.WholeBytes >= costlyCheckpoint {
		health.WarnOnce(e.ctx, "this source requests a checkpoint whenever a record waits, and each checkpoint writes all state, which has exceeded "+
			humanize.BinarySize(costlyCheckpoint)+": set execution.checkpointing.incremental=true to write only the changes")
	}
}

// acknowledgments returns the mark of the source in a snapshot.
func (e *enumerator) acknowledgments(stops bool) snapshot.Acknowledgments {
	switch {
	case !e.acknowledges.Load():
		return ""
	case stops:
		return snapshot.AcknowledgmentsEnd
	}
	return snapshot.AcknowledgmentsContinue
}
