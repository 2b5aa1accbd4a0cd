package azure

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage/internal/bucket"
)

// lake imitates the blob interface of an account with a hierarchical namespace,
// which Azurite lacks. All its blobs are empty.
type lake struct {
	mu sync.Mutex
	// isDir maps every entry to whether it is a directory.
	isDir    map[string]bool
	requests int
}

const modified = "Mon, 02 Jan 2006 15:04:05 GMT"

// newLake serves the entries; those that end with a slash are directories.
func newLake(t *testing.T, entries ...string) (*lake, *bucket.Blobs) {
	l := &lake{isDir: map[string]bool{}}
	for _, e := range entries {
		name, isDir := strings.CutSuffix(e, "/")
		l.isDir[name] = isDir
	}
	server := httptest.NewServer(l)
	t.Cleanup(server.Close)
	return l, openLocal(t, server.URL).(*bucket.Blobs)
}

// openLocal opens azblob://c/weir on a local server.
func openLocal(t *testing.T, server string) storage.Blobs {
	clean(t)
	t.Setenv("AZURE_STORAGE_KEY", "a2V5")
	quick := Storage(func(o *container.ClientOptions) {
		o.Retry = policy.RetryOptions{RetryDelay: time.Millisecond, MaxRetryDelay: time.Millisecond}
	})
	b, err := quick.Open(t.Context(), &url.URL{
		Scheme: "azblob", Host: "c", Path: "/weir",
		RawQuery: "storage_account=acc&protocol=http&localemu=true&domain=" + strings.TrimPrefix(server, "http://"),
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (l *lake) names(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.isDir)), func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

func (l *lake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	refuse := func(status int, code string) {
		w.Header().Set("x-ms-error-code", code)
		w.WriteHeader(status)
	}
	name := strings.TrimPrefix(r.URL.Path, "/acc/c/")
	isDir, exists := l.isDir[name]
	switch {
	case r.URL.Query().Get("comp") == "list":
		l.list(w, r.URL.Query())
	case r.Method == http.MethodPut:
		l.isDir[name] = false
		w.WriteHeader(http.StatusCreated)
	case !exists:
		refuse(http.StatusNotFound, "BlobNotFound")
	case r.Method == http.MethodDelete && len(l.names(name+"/")) > 0:
		refuse(http.StatusConflict, "DirectoryIsNotEmpty")
	case r.Method == http.MethodDelete:
		delete(l.isDir, name)
		w.WriteHeader(http.StatusAccepted)
	default:
		w.Header().Set("Last-Modified", modified)
		w.Header().Set("x-ms-creation-time", modified)
		w.Header().Set("Content-Length", "0")
		if isDir {
			w.Header().Set("x-ms-meta-hdi_isfolder", "true")
		}
	}
}

func (l *lake) list(w http.ResponseWriter, query url.Values) {
	w.Header().Set("Content-Type", "application/xml")
	fmt.Fprint(w, "<EnumerationResults><Blobs>")
	prefix := query.Get("prefix")
	for _, name := range l.names(prefix) {
		if first, _, deeper := strings.Cut(name[len(prefix):], "/"); deeper && query.Get("delimiter") == "/" {
			fmt.Fprintf(w, "<BlobPrefix><Name>%s%s/</Name></BlobPrefix>", prefix, first)
			continue
		}
		fmt.Fprintf(w, "<Blob><Name>%s</Name><Properties><Last-Modified>%s</Last-Modified><Content-Length>0</Content-Length></Properties>", name, modified)
		if l.isDir[name] && query.Get("include") == "metadata" {
			fmt.Fprint(w, "<Metadata><hdi_isfolder>true</hdi_isfolder></Metadata>")
		}
		fmt.Fprint(w, "</Blob>")
	}
	fmt.Fprint(w, "</Blobs></EnumerationResults>")
}

func (l *lake) expect(t *testing.T, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if got := l.names(""); !slices.Equal(got, want) {
		t.Errorf("the account holds %q, want %q", got, want)
	}
}

func TestDirectoriesAreNotBlobs(t *testing.T) {
	_, b := newLake(t, "weir/", "weir/job/", "weir/job/chk-1/", "weir/job/chk-1/empty", "weir/job/chk-2/")
	var names []string
	err := b.List(t.Context(), "", func(name string, _ int64) error { names = append(names, name); return nil })
	if err != nil || !slices.Equal(names, []string{"job/chk-1/empty"}) {
		t.Errorf("listed %q, error %v", names, err)
	}
	for name, want := range map[string]error{"job/chk-1": storage.ErrNotFound, "job/chk-1/empty": nil} {
		_, get := b.Get(t.Context(), name)
		_, part := b.GetRange(t.Context(), name, 0, 0)
		_, _, stat := b.Stat(t.Context(), name)
		if !errors.Is(get, want) || !errors.Is(part, want) || !errors.Is(stat, want) {
			t.Errorf("%s: Get %v, GetRange %v, Stat %v; want %v", name, get, part, stat, want)
		}
	}
}

func TestListExceptLeavesOutDirectories(t *testing.T) {
	_, b := newLake(t, "weir/job/", "weir/job/chk-1/", "weir/job/chk-1/empty", "weir/job/chk-1/sub/", "weir/job/chk-2/",
		"weir/job/ledger/", "weir/job/ledger/1", "weir/job/refused")
	var names []string
	err := b.ListExcept(t.Context(), "job", "ledger", func(name string, _ int64) error { names = append(names, name); return nil })
	if err != nil || !slices.Equal(names, []string{"job/chk-1/empty", "job/refused"}) {
		t.Errorf("listed %q, error %v", names, err)
	}
}

func TestDeleteRemovesDirectoriesThatBecomeEmpty(t *testing.T) {
	l, b := newLake(t, "weir/", "weir/job/", "weir/job/chk-1/", "weir/job/chk-1/a", "weir/job/b")
	if err := errors.Join(b.Delete(t.Context(), "job"), b.Delete(t.Context(), "job/chk-1/a")); err != nil {
		t.Fatal(err)
	}
	l.expect(t, "weir", "weir/job", "weir/job/b")
	if err := b.Delete(t.Context(), "job/b"); err != nil {
		t.Fatal(err)
	}
	l.expect(t, "weir")
}

func TestRemoveStaleRemovesOldEmptyDirectories(t *testing.T) {
	l, b := newLake(t, "weir/job/", "weir/job/chk-1/", "weir/job/chk-1/sub/", "weir/job/chk-2/", "weir/job/chk-2/a")
	if n, err := b.RemoveStale(t.Context(), "job", time.Unix(0, 0)); n != 0 || err != nil {
		t.Errorf("removed %d recent directories, error %v", n, err)
	}
	if n, err := b.RemoveStale(t.Context(), "job", time.Now()); n != 2 || err != nil {
		t.Errorf("removed %d directories, want 2; error %v", n, err)
	}
	l.expect(t, "weir/job", "weir/job/chk-2", "weir/job/chk-2/a")
}

func TestFlatAccountIsAskedForDirectoriesOnce(t *testing.T) {
	l, b := newLake(t, "weir/job/a", "weir/job/b")
	if err := errors.Join(b.Delete(t.Context(), "job/a"), b.Delete(t.Context(), "job/b")); err != nil {
		t.Fatal(err)
	}
	l.expect(t)
	if l.requests != 3 {
		t.Errorf("%d requests, want 3", l.requests)
	}
}

func TestRetriesAreReported(t *testing.T) {
	storagetest.ReportsRetries(t, func(server string) storage.Blobs { return openLocal(t, server) })
}

func TestEscapedAndVerbatimNames(t *testing.T) {
	l, b := newLake(t)
	empty := func(io.Writer) error { return nil }
	if err := errors.Join(b.Put(t.Context(), "a%20?/1", empty), b.Put(storage.WithVerbatimNames(t.Context()), "a%20?/2", empty)); err != nil {
		t.Fatal(err)
	}
	l.expect(t, "weir/a%20?/2", "weir/a__0x25__20__0x3f__/1")
	var names []string
	err := b.List(t.Context(), "a%20?", func(name string, _ int64) error {
		names = append(names, name)
		_, get := b.Get(t.Context(), name)
		_, _, stat := b.Stat(t.Context(), name)
		return errors.Join(get, stat)
	})
	if err != nil || !slices.Equal(names, []string{"a%20?/1", "a%20?/2"}) {
		t.Errorf("listed %q, error %v", names, err)
	}
}
