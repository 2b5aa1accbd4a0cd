package worker

import (
	"context"
	"testing"
)

func TestAbortCancelsOnlyTheWriteOfItsSnapshot(t *testing.T) {
	var f taskFiles
	err := f.untilAborted(t.Context(), 2, func(ctx context.Context) error {
		f.abort(1)
		if ctx.Err() != nil {
			t.Error("the abort of another snapshot canceled the write")
		}
		f.abort(2)
		return context.Cause(ctx)
	})
	if err == nil || len(f.running) != 0 {
		t.Errorf("error %v with %d writes in progress, want an error and none", err, len(f.running))
	}
	if f.untilAborted(t.Context(), 1, func(context.Context) error { return nil }) == nil {
		t.Error("a snapshot that was already aborted was written")
	}
}
