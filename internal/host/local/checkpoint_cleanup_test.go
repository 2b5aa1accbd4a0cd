//go:build long

package local_test

import (
	"context"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
)

// endlessCleanup is a storage whose search for stale files never ends by itself.
type endlessCleanup struct {
	storage.Blobs
	ended *bool
}

func (endlessCleanup) Schemes() []string { return []string{"test"} }

func (s endlessCleanup) Open(context.Context, *url.URL) (storage.Blobs, error) { return s, nil }

func (s endlessCleanup) RemoveStale(ctx context.Context, _ string, _ time.Time) (int, error) {
	<-ctx.Done()
	*s.ended = true
	return 0, ctx.Err()
}

// The search visits every file of the job, so its duration grows with the ledger.
func TestStartDoesNotWaitForTheRemovalOfStaleFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		out, ended := collect.New[string](), false
		o := local.Options{Schemes: []storage.Scheme{endlessCleanup{mem.New(), &ended}}}
		launch(t, "test://bucket/weir", o, countJob(out, records("a"))).end()
		want(t, "output", out.Values(), "a=1")
		if !ended {
			t.Error("the search outlives the job")
		}
	})
}
