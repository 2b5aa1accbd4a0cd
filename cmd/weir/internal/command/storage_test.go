//go:build long

package command

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// remote sets up a weir command that supports the storage test://.
type remote struct {
	*testing.T
	storagetest.Scheme
}

func (r *remote) weir(args ...string) result {
	r.Helper()
	res := run(r.T, Program{Storages: []storage.Scheme{&r.Scheme}}, "", args...)
	if n, _ := r.Opened(); n != 0 {
		r.Errorf("%d storages are open after weir %q", n, args)
	}
	return res
}

// upload copies a directory to the root of a bucket.
func (r *remote) upload(dir, bucket string) {
	r.Helper()
	from, to := file.New(dir), r.Bucket(bucket)
	err := from.List(r.Context(), "", func(name string, _ int64) error {
		data, err := from.Get(r.Context(), name)
		if err != nil {
			return err
		}
		return to.Put(r.Context(), name, func(w io.Writer) error {
			_, err := w.Write(data)
			return err
		})
	})
	if err != nil {
		r.Fatal(err)
	}
}

// A snapshot at a URL gives the same output as in a local directory.
func TestSnapshotsAtURLs(t *testing.T) {
	r := &remote{T: t}
	dir := savedPages(t, 20, nil)
	parent := strings.TrimSuffix(dir, "/saved")
	r.upload(parent, "b")
	for _, args := range [][]string{
		{"inspect", "AT"}, {"inspect", "AT/_metadata"}, {"inspect", "AT", "--output", "json"},
		{"inspect", "AT", "--state", "pages/users", "--key", "/page/1"}, {"inspect", "AT", "--state", "pages/last", "--output", "csv"},
		{"inspect", "AT", "--state", "pages/last", "--output", "parquet"}, {"inspect", "AT", "--state", "pages/none"},
		{"diff", "AT", "AT"}, {"diff", "AT", savedPages(t, 21, nil)}, {"verify", "AT"}, {"verify", "AT", "AT/_metadata", "--output", "json"},
	} {
		at := func(where string) []string {
			return strings.Split(strings.ReplaceAll(strings.Join(args, "\n"), "AT", where), "\n")
		}
		want, got := weir(t, "", at(dir)...), r.weir(at("test://b/saved")...)
		local := strings.NewReplacer("test://b/", parent+"/")
		if got.code != want.code || local.Replace(got.out) != want.out || local.Replace(got.err) != want.err {
			t.Errorf("%q: code %d, %s%s\nwant %d, %s%s", args, got.code, got.out, got.err, want.code, want.out, want.err)
		}
	}
	r.weir("inspect", "test://b/none").want(t, exitFailed, "not a snapshot", "test://b")
	r.weir("inspect", "test://b").want(t, exitFailed, "add the name of a directory in it")
	r.weir("inspect", "test://b/saved?x=1").want(t, exitDone)
	if _, queries := r.Opened(); queries[len(queries)-1] != "x=1" {
		t.Errorf("parameters %q", queries)
	}
}

func TestCheckpointsAtURLs(t *testing.T) {
	r, d := &remote{T: t}, history(t)
	r.upload(d.root, "weir")
	all := r.weir("checkpoints", "--verify", "test://weir")
	all.want(t, exitDone, "Job pages in test://weir/pages, lineage lin1", "-s test://weir/pages/chk-4 --rewind", "chk-6: incomplete")
	if own := r.weir("checkpoints", "--verify", "test://weir/pages/?x=1"); own != all {
		t.Errorf("output for the job's directory:\n%s%s", own.out, own.err)
	}
	r.weir("checkpoints", "test://weir", "--job", "none").want(t, exitFailed, `test://weir has no job "none"; it has pages`)
	r.weir("checkpoints", "test://weir/pages/chk-4").want(t, exitFailed, "neither a job directory nor a checkpoint directory")
	d.damage("pages/chk-5/count-0-a2")
	r.upload(d.root, "weir")
	r.weir("checkpoints", "--verify", "test://weir").want(t, exitFailed, "weir: corrupt: pages/chk-5")
}

// A savepoint that a job would resume from is not deleted, however its path was spelled.
func TestDisposeAtURLs(t *testing.T) {
	m, r := newMachine(t), &remote{T: t}
	r.Wrap = func(b storage.Blobs) storage.Blobs { return storagetest.NewFaulty(b) }
	o := local.Options{Schemes: []storage.Scheme{&r.Scheme}, Checkpoint: checkpoint.Options{Dir: "test://jobs/weir"}}
	weir := func(args ...string) result {
		t.Helper()
		return run(t, Program{Storages: o.Schemes, RuntimeDirs: []string{m.run}}, "", args...)
	}
	l := m.start(o)
	stopped := weir("stop", "test", "--savepoint", "test://saved")
	stopped.want(t, exitDone)
	l.wantEnd(nil)
	path := strings.TrimSpace(stopped.out)
	weir("savepoint", "--dispose", path+"?x=1", "--checkpoint-dir", "test://jobs/weir").want(t, exitFailed, path+" is not deleted: a restart of job test resumes from it")

	// It is also kept if the storage fails during the check.
	r.Bucket("saved").(*storagetest.Faulty).Script(storagetest.Fault{Op: storagetest.List, Err: errors.New("no answer")})
	weir("savepoint", "--dispose", path).want(t, exitFailed, path+" is not deleted")

	o.RestorePath, o.Checkpoint.Dir = path+"/_metadata?x=1", "test://jobs/other"
	l = m.start(o)
	weir("savepoint", "--dispose", path).want(t, exitFailed, "the running job test was restored from it and has completed no checkpoint since, so a restart needs it")
	weir("checkpoint", "test").want(t, exitDone)
	weir("savepoint", "--dispose", path).want(t, exitFailed, path+" is not deleted: a restart of job test resumes from it") // where it was before
	weir("savepoint", "--dispose", path, "--checkpoint-dir", "test://jobs/other").want(t, exitDone, "Deleted savepoint "+path+".")
	weir("savepoint", "--dispose", path).want(t, exitFailed, "not a snapshot")
	l.end()
	l.wantEnd(context.Canceled)
}

// The URL is passed to the job's program, so weir itself does not need the storage.
func TestCheckAtURLs(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(jobVariable, "same")
	weir(t, "", "check", program, "-s", "test://b/none").want(t, exitFailed, "no storage for test:// is linked in: use a directory, or pass a storage for that scheme")
}

func TestURLsWithoutStorage(t *testing.T) {
	for _, args := range [][]string{
		{"inspect", "s3://b/x"}, {"verify", "gs://b/x"}, {"checkpoints", "azblob://b/x"}, {"savepoint", "--dispose", "hdfs://h/x"}, {"savepoint", "--dispose", "/x", "--checkpoint-dir", "S3://b/x"},
		{"kafka-transactions", "list", "--checkpoint-dir", "s3://b/x"},
	} {
		weir(t, "", args...).want(t, exitFailed, "this build of weir reads only local directories", installCommand)
	}
	weir(t, "", "diff", "s3://b/x", "s3://b/y").want(t, exitUsage, installCommand)
	for _, where := range []string{"own://b/x", "own://b/x?secret=hush"} {
		r := weir(t, "", "inspect", where)
		r.want(t, exitFailed, "no storage for own://", "savepoint.OpenIn")
		r.wantNot(t, "hush", installCommand)
	}
}
