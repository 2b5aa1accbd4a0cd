package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/storage"
)

// newestTries limits how often the newest snapshot is looked up. A running job may delete that
// snapshot before it is opened.
const newestTries = 3

// OpenNewest calls open with the snapshot that a restart would restore, or with the last snapshot of
// a finished job. It does not call open if there is neither. o.OpenPath must be set.
func OpenNewest(ctx context.Context, o InspectOptions, open func(blobs storage.Blobs, dir string) error) (*Timeline, error) {
	for try := 1; ; try++ {
		t, err := Inspect(ctx, o)
		if err != nil {
			return nil, fmt.Errorf("job %s in %s: %w", o.Job, o.Blobs, err)
		}
		ref := t.newest()
		if ref == nil {
			return t, nil
		}
		blobs, dir := o.Blobs, ref.Path
		if ref.External {
			if blobs, dir, err = o.OpenPath(ref.Path); err != nil {
				return nil, fmt.Errorf("open %s, the newest snapshot of job %s: %w", ref.Path, o.Job, err)
			}
		}
		if err = open(blobs, dir); !errors.Is(err, storage.ErrNotFound) || try == newestTries {
			return t, err
		}
	}
}

func (t *Timeline) newest() *Ref {
	if t.Next.From == nil && t.Next.Step == HasFinished {
		for _, s := range slices.Backward(t.Snapshots) {
			if s.Restorable {
				return &s.Ref
			}
		}
	}
	return t.Next.From
}
