package master

import (
	"github.com/weirstream/weir/checkpoint"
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

// requestCheckpoint implements connector.RequestCheckpoint.
func (m *Master) requestCheckpoint(e *enumerator) {
	if e.acknowledges.Load() {
		m.requests.Add(1)
	}
	m.coordinator.WantCheckpoint()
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
