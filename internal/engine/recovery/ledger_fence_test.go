package recovery

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// interrupted runs a callback before a read of a blob, after skipping a given number of reads.
type interrupted struct {
	storage.Blobs
	name   string
	pass   int64
	before func()
	reads  atomic.Int64
}

func (b *interrupted) Get(ctx context.Context, name string) ([]byte, error) {
	if name == b.name && b.reads.Add(1) == b.pass+1 {
		b.before()
	}
	return b.Blobs.Get(ctx, name)
}

// An attempt is paused during recovery while a newer attempt claims the job and deletes the
// snapshot that it was about to load. It must end as fenced, without advice.
func TestAttemptFencedDuringRecovery(t *testing.T) {
	blobs := mem.New()
	first, err := Start(t.Context(), StartOptions{Job: "job", Blobs: blobs})
	if err != nil {
		t.Fatal(err)
	}
	meta := &snapshot.Metadata{
		FormatVersion: snapshot.Version, Job: "job", Lineage: first.Lineage, Attempt: first.Number, ID: 1,
		Kind: snapshot.Checkpoint, Operators: []snapshot.Operator{}, Files: []snapshot.File{{Name: "data", Size: 3}},
	}
	dir := snapshot.CheckpointDir("job", 1)
	if err := snapshot.Store(t.Context(), blobs, dir, meta); err != nil {
		t.Fatal(err)
	}
	var heir *Attempt
	// The first read belongs to the check before the claim.
	paused := &interrupted{Blobs: blobs, pass: 1, name: dir + "/" + snapshot.MetadataName, before: func() {
		if err := DeleteDirectory(t.Context(), blobs, dir); err != nil {
			t.Fatal(err)
		}
		if heir, err = Start(t.Context(), StartOptions{Job: "job", Blobs: blobs, Fresh: true}); err != nil {
			t.Fatal(err)
		}
	}}
	_, err = Start(t.Context(), StartOptions{Job: "job", Blobs: paused, ExactlyOnceSinks: true})
	if !errors.Is(err, ErrFenced) {
		t.Errorf("the paused start ended with %v, want %v", err, ErrFenced)
	}
	lost := errors.New("a file is gone")
	if got := first.WrapIfFenced(t.Context(), lost); !errors.Is(got, ErrFenced) || !errors.Is(got, lost) {
		t.Errorf("an error of a fenced attempt is reported as %v", got)
	}
	for _, advised := range []error{refuse("start with --fresh"), AsFatal(WithAdvice(lost, "start with --fresh"))} {
		if got := first.WrapIfFenced(t.Context(), advised); !errors.Is(got, ErrFenced) || strings.Contains(got.Error(), "--fresh") {
			t.Errorf("%v of a fenced attempt is reported as %v", advised, got)
		}
	}
	if got := heir.WrapIfFenced(t.Context(), lost); got != lost { //nolint:errorlint // as it was
		t.Errorf("an error of the newest attempt is reported as %v", got)
	}
	if got := first.WrapIfFenced(t.Context(), nil); got != nil {
		t.Errorf("no error is reported as %v", got)
	}
}
