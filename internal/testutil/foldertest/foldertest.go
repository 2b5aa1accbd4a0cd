// Package foldertest tests the folders of the file sink on a remote storage.
package foldertest

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// Run tests the file sink on a storage that escapes names. A new file must be stored in
// folder, and a pending file of format version 1 in escaped. The file source must read both. stored
// returns the paths of all files as the server has them.
func Run(t *testing.T, s storage.Scheme, where, folder, escaped string, stored func() []string) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := &connectortest.Context{Ctx: t.Context()}
	sink := filesink.New(filesink.Remote(s, where), filesink.Lines()).WithFolder(func(string) string { return folder })
	w, err := sink.NewWriter(ctx)
	check(err)
	c, err := sink.NewCommitter(ctx)
	check(err)
	versions := []string{`"version":1`, `"version":2`}
	for _, version := range versions {
		check(errors.Join(w.Write([]string{version}, []int64{0}), w.Flush(t.Context())))
		held, err := w.PreCommit(1)
		check(err)
		data, err := sink.CommittableCodec().Append(nil, held[0])
		check(err)
		held[0], err = sink.CommittableCodec().Decode(bytes.Replace(data, []byte(versions[1]), []byte(version), 1))
		check(err)
		for range 2 { // The second commit must find the final file.
			check(c.Commit(t.Context(), held))
		}
	}
	check(errors.Join(w.Close(), c.Close()))
	var folders []string
	for _, name := range stored() {
		folders = append(folders, path.Base(path.Dir(name)))
	}
	if len(folders) != 2 || !slices.Contains(folders, folder) || !slices.Contains(folders, escaped) {
		t.Errorf("the files are in %q, want %q and %q", folders, folder, escaped)
	}
	for _, dir := range []string{".", folder} {
		out := collect.New[string]()
		jobtest.Run(t, local.Options{}, func(job *stream.Job) {
			stream.To(stream.From(job, "lines", file.Source(dir, file.Lines(), file.In(file.Remote(s, where)))), "out", out)
		})
		if got := slices.Sorted(slices.Values(out.Values())); !slices.Equal(got, versions) {
			t.Errorf("the source of %s has read %q", dir, got)
		}
	}
}
