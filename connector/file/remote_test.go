package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage"
)

// bucket is a storage at test://bucket that fails as scripted, and checks that it is closed as
// often as it is opened.
type bucket struct {
	storagetest.Scheme
	*storagetest.Faulty
}

func newBucket(t *testing.T, namesAndContents ...string) *bucket {
	b := &bucket{}
	b.Wrap = func(s storage.Blobs) storage.Blobs {
		b.Faulty = storagetest.NewFaulty(s)
		return b.Faulty
	}
	b.Bucket("bucket")
	for i := 0; i < len(namesAndContents); i += 2 {
		b.put(t, namesAndContents[i], namesAndContents[i+1])
	}
	t.Cleanup(func() {
		if n, _ := b.Opened(); n != 0 {
			t.Errorf("%d storages are left open", n)
		}
	})
	return b
}

func (b *bucket) put(t *testing.T, name, content string) {
	t.Helper()
	err := b.Put(t.Context(), name, func(w io.Writer) error {
		_, err := io.WriteString(w, content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// at reads the files under the path of a URL.
func (b *bucket) at(path string) Option { return In(Remote(&b.Scheme, "test://bucket"+path)) }

func TestRemoteAcceptance(t *testing.T) {
	numbers, number := tenTo35()
	b := newBucket(t, "in/a", numbered(10, 18), "in/b.gz", gzipped(numbered(18, 22), numbered(22, 25)), "in/c", "", "in/d/e", numbered(25, 36))
	accept(t, Source("in", Lines(), b.at("")), numbers, number)
	accept(t, Source("**", Lines(blockOf(5)), b.at("/in?region=here"), SplitSize(16)), numbers, number)
	if _, queries := b.Opened(); queries[len(queries)-1] != "region=here" {
		t.Errorf("opened with the parameters %q", queries)
	}
}

func TestRemoteFileSelection(t *testing.T) {
	b := newBucket(t, "logs/a.log", "a\n", "logs/2026/c.log", "c\n", "logs/2026/03/d.log", "d\n", "logs/_tmp/e.log", "x\n", "logs-2/g.log", "g\n")
	for _, c := range []struct {
		url, where string
		want       []string
	}{
		{"", ".", []string{"g", "d", "c", "a"}},
		{"", "logs", []string{"d", "c", "a"}},
		{"/logs", ".", []string{"d", "c", "a"}},
		{"/logs", "*.log", []string{"a"}},
		{"", "logs/*.log", []string{"a"}},
		{"", "logs/*/*.log", []string{"c"}},
		{"", "logs/a.log", []string{"a"}},
		{"/logs/2026/", "03/d.log", []string{"d"}},
		{"", "logs/*.csv", nil},
	} {
		want(t, read(t, Source(c.where, Lines(), b.at(c.url))), c.want...)
	}
}

// A file of many chunks can be read from any offset.
func TestRemoteChunks(t *testing.T) {
	content := numbered(0, 1_500_000) // about 10 MB
	b := newBucket(t, "a", content)
	s := newRemote(&b.Scheme, "test://bucket")
	defer s.opener.Close()
	for _, offset := range []int{0, 1, firstChunk, 3*firstChunk + 7, len(content) - 5, len(content), len(content) + 1} {
		f, err := s.Open(t.Context(), "a", int64(offset))
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(f)
		if err != nil || string(got) != content[min(offset, len(content)):] {
			t.Errorf("from %d: %d bytes, %v", offset, len(got), err)
		}
		at := f.(io.ReaderAt)
		if n, err := at.ReadAt(got[:0:0], 3); n != 0 || err != nil {
			t.Errorf("no byte: %d, %v", n, err)
		}
		part := make([]byte, 10)
		if n, err := at.ReadAt(part, 1000); n != 10 || err != nil || string(part) != content[1000:1010] {
			t.Errorf("in the middle: %q, %v", part[:n], err)
		}
		if n, err := at.ReadAt(part, int64(len(content))-4); n != 4 || !isEOF(err) || string(part[:4]) != content[len(content)-4:] {
			t.Errorf("at the end: %q, %v", part[:n], err)
		}
		if n, err := at.ReadAt(part, int64(len(content))+4); n != 0 || !isEOF(err) {
			t.Errorf("after the end: %q, %v", part[:n], err)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
	// Reading only a header requests one chunk.
	before := b.Calls(storagetest.GetRange)
	f, err := s.Open(t.Context(), "a", 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.ReadFull(f, make([]byte, 1000))
	if err := errors.Join(err, f.Close()); err != nil || b.Calls(storagetest.GetRange) != before+1 {
		t.Errorf("%d requests: %v", b.Calls(storagetest.GetRange)-before, err)
	}
}

func TestRemoteWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBucket(t)
		src := Source("in/*.log", Lines(), b.at(""), Watch(time.Second))
		r := start(t, src, 1, nil, nil)
		reads := func(line string) {
			t.Helper()
			n := len(r.Records())
			if err := r.Count(t.Context(), n+1); err != nil {
				t.Fatal(err)
			}
			want(t, r.Values()[n:], line)
		}
		for looked := b.Calls(storagetest.List); b.Calls(storagetest.List) < looked+3; { // nothing is there
			if _, err := r.Step(); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Second) // virtual time
		}
		b.put(t, "in/b.log", "b\n")
		reads("b")
		b.put(t, "in/a.log", "a\n")
		reads("a")
		snap := r.snapshot(1)
		r.close()
		b.put(t, "in/c.log", "c\n")
		r = start(t, src, 1, snap, nil)
		reads("c")

		b.Script(storagetest.Fault{Op: storagetest.List, Err: errors.New("reset by peer")})
		b.put(t, "in/d.log", "d\n")
		reads("d")
		b.Script(storagetest.Fault{Op: storagetest.List, Err: fmt.Errorf("access is denied: %w", storage.ErrFatal)})
		err := r.Run(t.Context())
		expect.Error(t, err, "access is denied", "in/*.log in test://bucket")
		if !errors.Is(err, connector.ErrFatal) {
			t.Errorf("%v: not fatal", err)
		}
		r.close()
	})
}

func TestRemoteFailures(t *testing.T) {
	lost := errors.New("reset by peer")
	for _, c := range []struct {
		fault storagetest.Fault
		fatal bool
	}{
		{storagetest.Fault{Op: storagetest.List, Err: lost}, false},
		{storagetest.Fault{Op: storagetest.Stat, Err: lost}, false},
		{storagetest.Fault{Op: storagetest.GetRange, Err: lost}, false},
		{storagetest.Fault{Op: storagetest.GetRange, Err: lost, Skip: 3}, false},
		{storagetest.Fault{Op: storagetest.GetRange, Err: storage.ErrFatal, Skip: 1}, true},
		{storagetest.Fault{Op: storagetest.List, Err: storage.ErrFatal}, true},
	} {
		b := newBucket(t, "a", numbered(0, 500_000))
		b.Script(c.fault)
		err := fails(t, Source("a", Lines(), b.at("")))
		if errors.Is(err, connector.ErrFatal) != c.fatal || !errors.Is(err, c.fault.Err) {
			t.Errorf("%+v: %v, fatal: %t", c.fault, err, !c.fatal)
		}
	}
	b := newBucket(t, "a", numbered(0, 500_000))
	r := start(t, Source("a", Lines(), b.at("")), 1, nil, nil)
	if err := r.Count(deadline(t), 1); err != nil {
		t.Fatal(err)
	}
	if err := b.Vanish("a"); err != nil {
		t.Fatal(err)
	}
	if err := r.Run(deadline(t)); !errors.Is(err, fs.ErrNotExist) || errors.Is(err, connector.ErrFatal) {
		t.Errorf("a blob that vanished: %v", err)
	}
	r.close()
}

// undated is a storage that does not know when blobs were written.
type undated struct{}

func (undated) Schemes() []string { return []string{"s3"} }
func (undated) Open(context.Context, *url.URL) (storage.Blobs, error) {
	return struct{ storage.Blobs }{}, nil
}

func TestRemoteMisuse(t *testing.T) {
	b := newBucket(t, "logs/a", "a\n")
	for _, c := range []struct {
		src  *Files[string]
		part string
	}{
		{Source("s3://bucket/logs", Lines()), "file.Remote(s3.Storage()"},
		{Source("test://bucket/logs", Lines(), b.at("")), "the path must not be a URL"},
		{Source("logs", Lines(), In(Remote(nil, "s3://bucket"))), "the storage is nil"},
		{Source("logs", Lines(), In(Remote(&b.Scheme, "/bucket"))), "is not a storage URL"},
		{Source("logs", Lines(), In(Remote(&b.Scheme, "s3://bucket"))), "serves test://, not s3://"},
		{Source("logs", Lines(), In(Remote(&b.Scheme, "test://me:secret@bucket"))), "contains a password"},
		{Source("logs", Lines(), In(Remote(undated{}, "s3://bucket"))), "storage.Dated"},
		{Source("/logs", Lines(), b.at("")), "paths are relative to test://bucket"},
		{Source("../logs", Lines(), b.at("/x")), "paths are relative to test://bucket/x"},
		{Source("lgos/*", Lines(), b.at("")), "no file or directory lgos/* in test://bucket;"},
		{Source(".", Lines(), b.at("/lgos?region=here")), "no file or directory . in test://bucket/lgos;"},
	} {
		err := fails(t, c.src)
		expect.Error(t, err, c.part)
		if !errors.Is(err, connector.ErrFatal) || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%v: not fatal, or reveals a secret", err)
		}
	}
}

// A compressed file is read again up to the position of the snapshot.
func TestRemoteGzipResumes(t *testing.T) {
	var lines []string
	for i := range 200_000 {
		lines = append(lines, strconv.Itoa(i))
	}
	b := newBucket(t, "a.gz", gzipped(numbered(0, 150_000), numbered(150_000, 200_000)))
	src := Source("a.gz", Lines(), b.at(""))
	r := start(t, src, 1, nil, &connectortest.Context{})
	if err := r.Count(deadline(t), 160_000); err != nil {
		t.Fatal(err)
	}
	first, snap := r.Values(), r.snapshot(1)
	r.close()
	r = start(t, src, 1, snap, nil)
	if got := append(slices.Clone(first), r.toEnd()...); !slices.Equal(got, lines) {
		t.Errorf("%d lines, %d of them before the snapshot; want %d", len(got), len(first), len(lines))
	}
	r.close()
}
