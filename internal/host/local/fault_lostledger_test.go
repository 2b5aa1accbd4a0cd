//go:build long

package local_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// expiringJob reads a, b and c, and waits at a gate after each of the first two.
type expiringJob struct {
	dir            string
	afterA, afterB *jobtest.Gate
	to             func(stream.Stream[string])
}

func newExpiringJob(t *testing.T, to func(stream.Stream[string])) expiringJob {
	return expiringJob{t.TempDir(), jobtest.NewGate(), jobtest.NewGate(), to}
}

func (e expiringJob) build(j *stream.Job) {
	e.to(jobtest.Script(j, "in", jobtest.R("a", 1), jobtest.Hold[string](e.afterA),
		jobtest.R("b", 2), jobtest.Hold[string](e.afterB), jobtest.R("c", 3)))
}

// expire deletes a file or folder of the job's directory, as the lifecycle rule of a bucket does.
func (e expiringJob) expire(t *testing.T, name string) {
	t.Helper()
	expect.NoError(t, os.RemoveAll(filepath.Join(e.dir, "test", name)))
}

// finishFrom restores a checkpoint with -s, and runs the job to its end.
func (e expiringJob) finishFrom(t *testing.T, id int) {
	t.Helper()
	e.afterA.Open()
	e.afterB.Open()
	launch(t, e.dir, local.Options{RestorePath: filepath.Join(e.dir, "test", fmt.Sprint("chk-", id))}, e.build).end()
}

// loseLedger deletes the ledger of the running job, so that checkpoint 2 stays with the pending record b. It then
// follows the advice of the error.
func (e expiringJob) loseLedger(t *testing.T) {
	t.Helper()
	r := launch(t, e.dir, local.Options{Restart: checkpoint.FixedDelay{Attempts: 1, Delay: ms}}, e.build)
	r.reach(e.afterA)
	r.checkpoint()
	e.afterA.Open()
	r.reach(e.afterB)
	e.expire(t, "ledger")
	_, err := r.job.TakeCheckpoint(r.ctx)
	expect.Error(t, err, "is gone", "lifecycle rule", "-s PATH")
	expect.Error(t, r.result(), "start refused", "lifecycle rule", "-s PATH")
	e.finishFrom(t, 2)
}

func TestExpiryOfOldFilesIsNamedAndSurvived(t *testing.T) {
	t.Parallel()
	out := collect.NewExactlyOnce[string]()
	newExpiringJob(t, func(s stream.Stream[string]) { stream.To(s, "out", out) }).loseLedger(t)
	want(t, "output", out.Values(), "a", "b", "c")
}

func TestWriteAheadSinkKeepsItsStateAfterItsLedgerExpires(t *testing.T) {
	t.Parallel()
	table := &markedTable{markers: map[writeahead.Key]writeahead.Marker{}}
	newExpiringJob(t, func(s stream.Stream[string]) { stream.To(s, "out", table.sink()) }).loseLedger(t)
	want(t, "rows", table.rows, "a", "b", "c")
}

func TestJobWithAFileSinkKeepsItsStateAfterItsLedgerExpires(t *testing.T) {
	t.Parallel()
	for _, options := range [][]filesink.Option{nil, {filesink.RollAge(time.Hour)}} {
		out := t.TempDir()
		newExpiringJob(t, func(s stream.Stream[string]) {
			stream.To(s, "out", filesink.New(filesink.Local(out), filesink.Lines(), options...))
		}).loseLedger(t)
		names, err := filepath.Glob(filepath.Join(out, "part-*"))
		expect.NoError(t, err)
		var lines []string
		for _, name := range names {
			text, err := os.ReadFile(name)
			expect.NoError(t, err)
			lines = append(lines, strings.Fields(string(text))...)
		}
		want(t, "lines", lines, "a", "b", "c")
	}
}

// Only the records of an earlier deployment have expired, which the running job does not notice.
func TestStartAfterTheExpiryOfOldFilesNamesTheRemedy(t *testing.T) {
	t.Parallel()
	out := collect.NewExactlyOnce[string]()
	e := newExpiringJob(t, func(s stream.Stream[string]) { stream.To(s, "out", out) })
	r := launch(t, e.dir, local.Options{}, e.build)
	r.reach(e.afterA)
	r.suspend()
	e.afterA.Open()
	r = launch(t, e.dir, local.Options{}, e.build)
	r.reach(e.afterB)
	e.expire(t, "ledger/0000000001")
	r.suspend()

	expect.Error(t, launch(t, e.dir, local.Options{}, e.build).result(),
		"is missing but later ones exist", "lifecycle rule", "delete what remains of", "-s PATH")
	e.expire(t, "ledger")
	e.finishFrom(t, 2)
	want(t, "output", out.Values(), "a", "b", "c")
}
