package gcs

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// encodedObject imitates a bucket with one object whose content encoding is gzip. Cloud Storage decompresses it unless the
// request accepts gzip. It then ignores Range and sends no Content-Length, while the listing has the stored size.
func encodedObject(t *testing.T, key, text string) http.HandlerFunc {
	var stored bytes.Buffer
	z := gzip.NewWriter(&stored)
	_, err := io.WriteString(z, text)
	expect.NoError(t, errors.Join(err, z.Close()))
	written := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	about := fmt.Sprintf(`{"bucket":"bucket","name":%q,"size":"%d","generation":"1","contentEncoding":"gzip","updated":%q}`,
		key, stored.Len(), written.Format(time.RFC3339))
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Goog-Stored-Content-Encoding", "gzip")
		switch {
		case r.URL.Path == "/storage/v1/b/bucket/o":
			fmt.Fprintf(w, `{"items":[%s]}`, about)
		case strings.HasPrefix(r.URL.Path, "/storage/v1/") && r.FormValue("alt") != "media":
			fmt.Fprint(w, about)
		case !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip"):
			w.(http.Flusher).Flush()
			fmt.Fprint(w, text)
		default:
			w.Header().Set("Content-Encoding", "gzip")
			http.ServeContent(w, r, "", written, bytes.NewReader(stored.Bytes()))
		}
	}
}

func TestFileSourceReadsAnObjectWithAContentEncoding(t *testing.T) {
	text := strings.Repeat("a line of text\n", 1000)
	for _, key := range []string{"in/a.txt.gz", "in/a.txt"} {
		server := httptest.NewServer(encodedObject(t, key, text))
		t.Cleanup(server.Close)
		t.Setenv("STORAGE_EMULATOR_HOST", server.Listener.Addr().String())
		r, err := connectortest.StartSource(file.Source("in", file.Lines(), file.In(file.Remote(Storage(), "gs://bucket"))), 1, nil, nil)
		expect.NoError(t, err)
		expect.NoError(t, errors.Join(r.Run(t.Context()), r.Close()))
		if got := strings.Join(r.Values(), "\n") + "\n"; got != text {
			t.Errorf("%s: got %d bytes, want %d", key, len(got), len(text))
		}
	}
}
