package gcs

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	gcloud "cloud.google.com/go/storage"
	"github.com/googleapis/gax-go/v2"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

func open(t *testing.T, where string) storage.Blobs {
	t.Helper()
	u, err := url.Parse(where)
	if err != nil {
		t.Fatal(err)
	}
	b, err := Storage().Open(t.Context(), u)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// A failed request is retried, but only a bounded number of times.
func TestAttemptsAreBounded(t *testing.T) {
	for name, fails := range map[string]http.HandlerFunc{
		"unavailable": func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "come again", http.StatusServiceUnavailable)
		},
		"broken off": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				fails(w, r)
			}))
			defer front.Close()
			t.Setenv("STORAGE_EMULATOR_HOST", strings.TrimPrefix(front.URL, "http://"))
			b, err := scheme{}.open(t.Context(), &url.URL{Scheme: "gs", Host: "bucket"}, gcloud.WithBackoff(gax.Backoff{Initial: 1, Max: 1}))
			if err != nil {
				t.Fatal(err)
			}
			put := func(n int) error {
				return b.Put(t.Context(), "a", func(w io.Writer) error {
					_, err := w.Write(make([]byte, n))
					return err
				})
			}
			for op, do := range map[string]func() error{
				"put if absent": func() error { return b.PutIfAbsent(t.Context(), "a", nil) },
				"put":           func() error { return put(1) },
				"put in parts":  func() error { return put(20 << 20) },
				"delete":        func() error { return b.Delete(t.Context(), "a") },
				"list":          func() error { return b.List(t.Context(), "", func(string, int64) error { return nil }) },
			} {
				requests.Store(0)
				if err := do(); err == nil || requests.Load() != attempts {
					t.Errorf("%s: %d requests, want %d: %v", op, requests.Load(), attempts, err)
				}
			}
		})
	}
}

// Responses for missing permissions and missing buckets become errors with advice.
func TestBadUse(t *testing.T) {
	for _, c := range []struct {
		status     int
		text, want string
		fatal      bool
	}{
		{403, "does not have storage.objects.create access", "storage.objects.create", true},
		{401, "Invalid Credentials", "GOOGLE_APPLICATION_CREDENTIALS", true},
		{404, "The specified bucket does not exist.", "create it", true},
		{400, "bad request", "gs://bucket/weir", false},
	} {
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(c.status)
			fmt.Fprintf(w, `{"error":{"code":%d,"message":%q}}`, c.status, c.text)
		}))
		defer front.Close()
		t.Setenv("STORAGE_EMULATOR_HOST", strings.TrimPrefix(front.URL, "http://"))
		b := open(t, "gs://bucket/weir")
		if _, err := b.Get(t.Context(), "a"); c.status != 404 && (err == nil || errors.Is(err, storage.ErrNotFound)) {
			t.Errorf("%d: reading gives %v", c.status, err) // a missing bucket looks like a missing blob
		}
		for op, err := range map[string]error{
			"probe": storage.Probe(t.Context(), b, "job"), "delete": b.Delete(t.Context(), "a"),
			"list": b.List(t.Context(), "", func(string, int64) error { return nil }),
		} {
			if err == nil || errors.Is(err, storage.ErrFatal) != c.fatal || errors.Is(err, storage.ErrNotFound) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%d, %s: %v; want it to mention %s", c.status, op, err, c.want)
			}
		}
	}
	if _, err := Storage().Open(t.Context(), &url.URL{Scheme: "gs", Host: "bucket", RawQuery: "project=x"}); err == nil || !strings.Contains(err.Error(), "project") {
		t.Errorf("an unknown parameter: %v", err)
	}
}

func TestRetriesAreReported(t *testing.T) {
	storagetest.ReportsRetries(t, func(server string) storage.Blobs {
		t.Setenv("STORAGE_EMULATOR_HOST", strings.TrimPrefix(server, "http://"))
		b, err := scheme{}.open(t.Context(), &url.URL{Scheme: "gs", Host: "bucket"}, gcloud.WithBackoff(gax.Backoff{Initial: 1, Max: 1}))
		if err != nil {
			t.Fatal(err)
		}
		return b
	})
}
