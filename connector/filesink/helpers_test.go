package filesink

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/storage"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// output gives a test direct access to a destination.
type output struct {
	t  testing.TB
	to Destination
	// blobs is nil for a local directory.
	blobs storage.Blobs
}

func localOutput(t testing.TB) output {
	return output{t: t, to: Local(filepath.Join(t.TempDir(), "out"))}
}

func blobOutput(t testing.TB) output { return outputIn(t, &storagetest.Scheme{}) }

func outputIn(t testing.TB, scheme *storagetest.Scheme) output {
	return output{t, Remote(scheme, "test://bucket"), scheme.Bucket("bucket")}
}

func onBothStores(t *testing.T, test func(t *testing.T, newOutput func(testing.TB) output)) {
	for name, newOutput := range map[string]func(testing.TB) output{"local": localOutput, "blobs": blobOutput} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newOutput)
		})
	}
}

// files returns the content of the staged files, or of the final files, by name.
func (o output) files(staged bool) map[string]string {
	found := map[string]string{}
	if o.blobs != nil {
		check(o.t, o.blobs.List(o.t.Context(), "", func(name string, _ int64) error {
			if strings.HasPrefix(name, "_") == staged {
				found[name] = string(must(o.blobs.Get(o.t.Context(), name)))
			}
			return nil
		}))
		return found
	}
	root := os.DirFS(o.to.name)
	err := fs.WalkDir(root, ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && strings.HasPrefix(name, "_") == staged {
			found[name] = string(must(fs.ReadFile(root, name)))
		}
		return err
	})
	if !os.IsNotExist(err) {
		check(o.t, err)
	}
	return found
}

func (o output) names(staged bool) []string { return slices.Sorted(maps.Keys(o.files(staged))) }

// wantFinal checks the content of the final files in the order of their names.
func (o output) wantFinal(want ...string) {
	o.t.Helper()
	var got []string
	files := o.files(false)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		got = append(got, files[name])
	}
	if !slices.Equal(got, want) {
		o.t.Fatalf("the final files hold %q, want %q", got, want)
	}
}

func (o output) wantNothingStaged() {
	o.t.Helper()
	if names := o.names(true); len(names) > 0 {
		o.t.Fatalf("staged files remain: %q", names)
	}
}

func (o output) put(name, content string) {
	if o.blobs == nil {
		path := filepath.Join(o.to.name, name)
		check(o.t, os.MkdirAll(filepath.Dir(path), 0o777))
		check(o.t, os.WriteFile(path, []byte(content), 0o666))
		return
	}
	check(o.t, o.blobs.Put(o.t.Context(), name, func(w io.Writer) error {
		_, err := io.WriteString(w, content)
		return err
	}))
}

func (o output) remove(names ...string) {
	s := o.to.open()
	defer s.Close()
	for _, name := range names {
		check(o.t, s.remove(o.t.Context(), name))
	}
}

// source returns a file source of the whole destination.
func source[T any](o output, format file.Format[T]) *file.Files[T] {
	if o.blobs == nil {
		return file.Source(o.to.name, format)
	}
	return file.Source(".", format, file.In(file.Remote(o.to.scheme, o.to.url)))
}

// attempt drives one writer and the committer of a sink.
type attempt[T any] struct {
	t         testing.TB
	ctx       *connectortest.Context
	writer    *writer[T]
	committer *committer
}

func contextOf(t testing.TB, lineage string, number int64) *connectortest.Context {
	return &connectortest.Context{Ctx: t.Context(), LineageID: lineage, AttemptNumber: number, OperatorID: "out"}
}

func start[T any](t testing.TB, s *Sink[T], number int64) *attempt[T] {
	return startIn(t, s, contextOf(t, "L", number))
}

func startIn[T any](t testing.TB, s *Sink[T], ctx *connectortest.Context) *attempt[T] {
	a := &attempt[T]{t, ctx, must(s.NewWriter(ctx)).(*writer[T]), must(s.NewCommitter(ctx)).(*committer)}
	t.Cleanup(func() {
		check(t, a.writer.Close())
		check(t, a.committer.Close())
	})
	return a
}

func (a *attempt[T]) tryWrite(records ...T) error {
	return a.writer.Write(records, slices.Repeat([]int64{connector.NoTimestamp}, len(records)))
}

// barrier writes records and returns the committables of a checkpoint, as a snapshot restores them.
func (a *attempt[T]) barrier(records ...T) []Committable {
	a.t.Helper()
	check(a.t, a.tryWrite(records...))
	check(a.t, a.writer.Flush(a.t.Context()))
	committables := must(a.writer.PreCommit(1))
	for i, c := range committables {
		committables[i] = must(committableCodec{}.Decode(must(committableCodec{}.Append(nil, c))))
	}
	return committables
}

// savepoint is like barrier, but closes all files.
func (a *attempt[T]) savepoint(records ...T) []Committable {
	a.t.Helper()
	check(a.t, a.tryWrite(records...))
	check(a.t, a.writer.Finish(a.t.Context()))
	return a.barrier()
}

func (a *attempt[T]) commit(committables []Committable) {
	a.t.Helper()
	check(a.t, a.committer.Commit(a.t.Context(), committables))
}

func (a *attempt[T]) sweep() error {
	return a.committer.Sweep(a.t.Context(), func() error { return nil })
}

func (a *attempt[T]) recover(restored []Committable) *attempt[T] {
	a.t.Helper()
	a.commit(restored)
	check(a.t, a.sweep())
	return a
}
