package local

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/storage"
)

// slowSync accepts a file at once and calls sync before Put returns.
type slowSync struct {
	storage.Blobs
	sync func()
}

func (s slowSync) Put(_ context.Context, _ string, write func(io.Writer) error) error {
	defer s.sync()
	return write(io.Discard)
}

func TestSyncOfALargeFileIsProgressForALimitedTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var p storageProgress
		seconds := 0
		blobs := p.observe(slowSync{sync: func() {
			for ; p.assumed() && seconds < 100; seconds++ {
				backoff.Sleep(t.Context(), time.Second)
			}
		}})
		err := blobs.Put(t.Context(), "large", func(w io.Writer) error {
			_, err := w.Write(make([]byte, 30<<20))
			return err
		})
		if transfers := p.transfers.Load(); err != nil || seconds != 3 || transfers != 31 {
			t.Errorf("the sync counted for %d s after %d transfers, error %v; want 3 s and 31", seconds, transfers, err)
		}
	})
}
