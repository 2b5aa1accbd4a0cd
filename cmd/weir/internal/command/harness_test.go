package command

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// jobVariable makes the test binary act as a job's program, for weir check.
const jobVariable = "WEIR_TEST_JOB"

func TestMain(m *testing.M) {
	if kind := os.Getenv(jobVariable); kind != "" {
		runner.Main("pages", func(j *stream.Job) { pagesJob(j, kind) })
	}
	goleak.VerifyTestMain(m)
}

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// dir is a checkpoint directory in which a test makes jobs.
type dir struct {
	*testing.T
	root     string
	blobs    *file.Blobs
	attempt  *recovery.Attempt
	clock    int64
	lineages int
}

func newDir(t *testing.T) *dir {
	root := filepath.Join(t.TempDir(), "weir")
	return &dir{T: t, root: root, blobs: file.New(root), clock: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC).UnixMilli()}
}

// now returns a time that advances by one second with each call.
func (d *dir) now() int64 {
	d.clock += 1000
	return d.clock
}

func (d *dir) start(o recovery.StartOptions) {
	d.Helper()
	o.Job = "pages"
	o.Blobs = d.blobs
	o.Now = d.now
	o.Host = "host-7"
	o.ExactlyOnceSinks = true
	o.OpenPath = recovery.OpenLocal
	o.PID = 100 + int(d.clock/1000%10)
	o.NewLineage = func() string {
		d.lineages++
		return fmt.Sprintf("lin%d", d.lineages)
	}
	a, err := recovery.Start(d.Context(), o)
	if err != nil {
		d.Fatal(err)
	}
	d.attempt = a
}

// publish stores a checkpoint with a data file.
func (d *dir) publish(id int64, format codec.Format, held ...snapshot.Committable) {
	d.Helper()
	at := snapshot.CheckpointDir("pages", id)
	name := snapshot.Name("count", 0, d.attempt.Number)
	f := snapshot.File{Name: name}
	err := d.blobs.Put(d.Context(), at+"/"+name, func(w io.Writer) (err error) {
		f.Size, f.CRC, err = snapshot.NewFileWriter(w, snapshot.None).Close()
		return err
	})
	if err != nil {
		d.Fatal(err)
	}
	m := &snapshot.Metadata{
		Job: "pages", Lineage: d.attempt.Lineage, Attempt: d.attempt.Number, ID: id, Kind: snapshot.Checkpoint, Completed: d.now(), Files: []snapshot.File{f},
	}
	if len(held) > 0 {
		m.Operators = []snapshot.Operator{{ID: "rows", CommittableFormat: &format, Committables: held}}
	}
	if err := snapshot.Store(d.Context(), d.blobs, at, m); err != nil {
		d.Fatal(err)
	}
}

// tree returns the contents of the root directory.
func (d *dir) tree() string {
	d.Helper()
	var b strings.Builder
	err := filepath.WalkDir(d.root, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			fmt.Fprintln(&b, path, info.Size(), info.ModTime(), info.Mode())
		}
		return err
	})
	if err != nil {
		d.Fatal(err)
	}
	return b.String()
}

func (d *dir) damage(name string) {
	d.Helper()
	path := filepath.Join(d.root, name)
	data, err := os.ReadFile(path)
	if err != nil {
		d.Fatal(err)
	}
	data[len(data)-1] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		d.Fatal(err)
	}
}

// result is the exit code and output of a command.
type result struct {
	code     int
	out, err string
}

// weir runs a command. input is the user's input; "" means that the run is not interactive.
func weir(t *testing.T, input string, args ...string) result {
	t.Helper()
	return weirIn(t, nil, input, args...)
}

// weirIn is like weir, but discovers running jobs in the given directories.
func weirIn(t *testing.T, runtimeDirs []string, input string, args ...string) result {
	t.Helper()
	return run(t, Program{RuntimeDirs: runtimeDirs}, input, args...)
}

func run(t *testing.T, p Program, input string, args ...string) result {
	t.Helper()
	var out, errs bytes.Buffer
	p.Stdin = strings.NewReader(input)
	p.Stdout = &out
	p.Stderr = &errs
	p.Interactive = input != ""
	p.Now = func() time.Time { return time.Now().Add(time.Minute) }
	code := p.Run(t.Context(), args)
	return result{code, out.String(), errs.String()}
}

func (r result) want(t *testing.T, code int, says ...string) {
	t.Helper()
	if r.code != code {
		t.Fatalf("exit code %d, want %d\n%s%s", r.code, code, r.out, r.err)
	}
	for _, s := range says {
		if !strings.Contains(r.out+r.err, s) {
			t.Errorf("the output lacks %q:\n%s%s", s, r.out, r.err)
		}
	}
}

func (r result) wantNot(t *testing.T, says ...string) {
	t.Helper()
	for _, s := range says {
		if strings.Contains(r.out+r.err, s) {
			t.Errorf("the output unexpectedly contains %q:\n%s%s", s, r.out, r.err)
		}
	}
}
