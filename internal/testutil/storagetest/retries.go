package storagetest

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
)

// ReportsRetries checks that the health monitor learns of a failed request before
// the client repeats it. open returns a storage on the HTTP server at url, whose
// client repeats requests, preferably without a pause.
func ReportsRetries(t *testing.T, open func(url string) storage.Blobs) {
	t.Helper()
	m := health.NewMonitor(slog.New(slog.DiscardHandler))
	var requests atomic.Int32
	var atRetry atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if requests.Add(1) == 2 {
			atRetry.Store(m.Failures()[""])
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()
	ctx, b := health.NewContext(t.Context(), m), open(server.URL)
	for name, operation := range map[string]func() error{
		"put": func() error {
			return b.Put(ctx, "a", func(w io.Writer) error { _, err := io.WriteString(w, "x"); return err })
		},
		"put if absent": func() error { return b.PutIfAbsent(ctx, "a", []byte("x")) },
		"get":           func() error { _, err := b.Get(ctx, "a"); return err },
		"get range":     func() error { _, err := b.GetRange(ctx, "a", 0, 1); return err },
		"list":          func() error { return b.List(ctx, "", func(string, int64) error { return nil }) },
		"list except": func() error {
			return storage.ListExcept(ctx, b, "job", "ledger", func(string, int64) error { return nil })
		},
		"delete": func() error { return b.Delete(ctx, "a") },
	} {
		requests.Store(0)
		before := m.Failures()[""]
		if err := operation(); err == nil || atRetry.Load() <= before {
			t.Errorf("%s: no failure was reported before the second of %d requests; error %v", name, requests.Load(), err)
		}
		if p := m.Problems(); len(p) > 0 {
			t.Errorf("%s: has ended and is still a problem: %+v", name, p)
		}
	}
}
