package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
)

// witness is a file that the master has just written. A worker that cannot read it has another
// storage behind the same path, such as its local disk, and would write files that nobody finds.
type witness struct {
	// ID distinguishes the witnesses of one attempt.
	ID int64
	// Location is as in stage.Barrier.
	Location string
	Name     string
	Content  []byte
}

// confirm reads the witness. what names the storage in the error, which is fatal unless the storage has failed.
func (w *witness) confirm(ctx context.Context, blobs storage.Blobs, what string) error {
	content, err := blobs.Get(ctx, w.Name)
	switch {
	case err == nil && bytes.Equal(content, w.Content):
		return nil
	case err != nil && !errors.Is(err, storage.ErrNotFound):
		return fmt.Errorf("%s %s: %w", what, blobs, err)
	}
	return notShared(what, blobs, w.Name)
}

// notShared returns the fatal error of a worker that misses a file of the master.
func notShared(what string, blobs storage.Blobs, name string) error {
	host, _ := os.Hostname() // The message is useful without the name.
	return recovery.AsFatal(fmt.Errorf("%s %s is not shared: the worker on %s does not see the file %s that the master has written; use a URL, or mount the same directory on all machines of the cluster",
		what, blobs, host, name))
}
