package s3

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// objects imitates the requests of S3 that list and read. All objects have the same time.
type objects struct {
	mu       sync.Mutex
	contents map[string]string
	// afterGet may be nil. It is called with mu held.
	afterGet func()
}

func (o *objects) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	written := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	key := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/bucket"), "/")
	content, exists := o.contents[key]
	switch {
	case key == "":
		fmt.Fprint(w, "<ListBucketResult><IsTruncated>false</IsTruncated>")
		for _, key := range slices.Sorted(maps.Keys(o.contents)) {
			if strings.HasPrefix(key, r.FormValue("prefix")) {
				fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>",
					key, len(o.contents[key]), written.Format(time.RFC3339))
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case !exists:
		w.WriteHeader(http.StatusNotFound)
	default:
		w.Header().Set("ETag", fmt.Sprintf(`"%.8x"`, content))
		http.ServeContent(w, r, "", written, strings.NewReader(content))
		if r.Method == http.MethodGet && o.afterGet != nil {
			o.afterGet()
		}
	}
}

// readLines runs a bounded file source until it ends or fails.
func (o *objects) readLines(t *testing.T, where string) ([]string, error) {
	server := httptest.NewServer(o)
	defer server.Close()
	src := file.Source(where, file.Lines(), file.In(file.Remote(withKey(), "s3://bucket?endpoint="+server.URL)))
	r, err := connectortest.StartSource(src, 1, nil, nil)
	expect.NoError(t, err)
	defer func() { expect.NoError(t, r.Close()) }()
	err = r.Run(t.Context())
	return r.Values(), err
}

func TestFileSourceReadsAnyKey(t *testing.T) {
	o := &objects{contents: map[string]string{
		"in/": "", "in/2027/": "", "in/2027/a.txt": "a", "in/2027//b.txt": "b", `in/2027\c.txt`: "c", "in//d.txt": "d",
		"in/.e.txt": "e", "/f.txt": "f",
	}}
	for where, want := range map[string]string{"in": "abcd", "in/*/*.txt": "ab", "in/*.txt": "cd", "in/.*": "e", "*.txt": "f", ".": "abcdf"} {
		lines, err := o.readLines(t, where)
		slices.Sort(lines)
		if got := strings.Join(lines, ""); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", where, got, err, want)
		}
	}
}

// Only the ETag shows this replacement, which keeps the size and the time.
func TestFileSourceReadsOneVersion(t *testing.T) {
	const oldLine, newLine = "1111111111 cents=1111111111", "2222222222 cents=2222222222"
	o := &objects{contents: map[string]string{"in/export.txt": strings.Repeat(oldLine+"\n", 100_000)}}
	gets := 0
	o.afterGet = func() {
		if gets++; gets == 2 {
			o.contents["in/export.txt"] = strings.Repeat(newLine+"\n", 100_000)
		}
	}
	lines, err := o.readLines(t, "in")
	expect.Error(t, err, "in/export.txt changed")
	if got := slices.Compact(lines); !slices.Equal(got, []string{oldLine}) {
		t.Errorf("got the lines %q, want only those of the old version", got)
	}
}
