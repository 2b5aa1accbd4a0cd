package filesink

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/jobcontext"
)

func TestOneRequestIsNotBlamedForLaterTinyFiles(t *testing.T) {
	ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.CheckpointRequests = 1 })
	var tiny tinyFiles
	for range tinyCommits {
		tiny.observe(ctx, make([]Committable, tinyCommits), time.Now())
	}
	if tiny.count != 1 {
		t.Errorf("%d commits count, want 1", tiny.count)
	}
}
