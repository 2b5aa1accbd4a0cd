package filesink

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage"
)

// renamedScheme serves storages in memory under the names of the real storages.
type renamedScheme struct {
	storagetest.Scheme
	// searched receives the URL and the prefix of each search for uploads that are a day old.
	searched chan string
}

func (s *renamedScheme) Schemes() []string { return []string{"s3", "hdfs", "azblob"} }

func (s *renamedScheme) Open(ctx context.Context, u *url.URL) (storage.Blobs, error) {
	b, err := s.Scheme.Open(ctx, u)
	if err != nil {
		return nil, err
	}
	return staleBlobs{b.(storage.Dated), u.String(), s.searched}, nil
}

type staleBlobs struct {
	storage.Dated
	url      string
	searched chan<- string
}

func (b staleBlobs) RemoveStale(_ context.Context, prefix string, before time.Time) (int, error) {
	if time.Since(before) >= 24*time.Hour {
		b.searched <- b.url + " " + prefix
	}
	return 0, nil
}

func TestStaleUploadsAreSearchedOncePerDay(t *testing.T) {
	for to, want := range map[string]string{
		"s3://bucket/a/b?region=x": "s3://bucket/a?region=x b",
		"s3://bucket/a/":           "s3://bucket a",
		"s3://bucket":              "s3://bucket _weir",
		"azblob://bucket/a":        "azblob://bucket/a _weir",
		"hdfs://node/a":            "hdfs://node/a ",
	} {
		scheme := &renamedScheme{searched: make(chan string, 9)}
		sink := New(Remote(scheme, to), Lines())
		sweep := func(attempt int64) { start(t, sink, attempt).recover(nil).recover(nil).committer.stopCleanup() }
		sweep(1)
		sweep(2)
		sink.lastCleanup.Store(new(time.Now().Add(-staleAge)))
		sweep(3)
		if n := len(scheme.searched); n != 2 {
			t.Fatalf("%s was searched %d times, want 2", to, n)
		}
		if got := <-scheme.searched; got != want {
			t.Errorf("searched %q, want %q", got, want)
		}
	}
}
