package coord

import (
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestNoticeCountsASharedFileOnce(t *testing.T) {
	shared := snapshot.File{Name: "shared", Size: 100}
	b := barrier{Barrier: &stage.Barrier{}, acks: map[stage.TaskID]Ack{
		{Subtask: 0}: {Files: []snapshot.File{shared, {Name: "a", Size: 20}}},
		{Subtask: 1}: {Files: []snapshot.File{shared, {Name: "b", Size: 3}}},
	}}
	for _, ack := range b.acks {
		b.progress.add(ack, 0)
	}
	if got := b.notice(0).FullBytes; got != 123 {
		t.Errorf("%d bytes, want 123", got)
	}
}
