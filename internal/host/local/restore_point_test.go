//go:build long

package local_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// aborted is a sink that knows that its transactions are lost before it is asked to commit them.
type aborted struct{ *collect.Sink[string] }

func (s aborted) NewCommitter(c connector.CommitterContext) (connector.Committer[collect.Committable], error) {
	inner, err := s.Sink.NewCommitter(c)
	return abortedCommitter{inner}, err
}

type abortedCommitter struct {
	connector.Committer[collect.Committable]
}

func (abortedCommitter) Inspect(_ context.Context, cs []collect.Committable) error {
	var errs []error
	for i, c := range cs {
		errs = append(errs, &connector.CommitError{Index: i, Err: fmt.Errorf("%w: %s was aborted", connector.ErrTransactionLost, c.ID)})
	}
	return errors.Join(errs...)
}

// otherCounter stores the count in another format.
type otherCounter struct{ n state.Value[string] }

func newOtherCounter(r *state.Registry) *otherCounter {
	return &otherCounter{n: state.ValueIn[string](r, "n")}
}

func (f *otherCounter) Process(c *stream.Ctx[string, string], v string) error {
	c.Emit(v)
	return nil
}

// broken cannot be opened.
type broken struct{ *counter }

func newBroken(r *state.Registry) broken { return broken{newCounter(r)} }
func (broken) Open(*stream.Runtime) error {
	return errors.New("no access")
}

// twoCheckpoints is a job that was killed after its second checkpoint, before
// the end of its input. The build returned is the same job.
func twoCheckpoints(t *testing.T, dir string, sink *collect.Sink[string]) (last *jobtest.Gate, build func(*stream.Job)) {
	t.Helper()
	first := jobtest.NewGate()
	second := jobtest.NewGate()
	last = jobtest.NewGate()
	build = func(j *stream.Job) {
		in := scripted(j, "in", first, second, last)
		stream.To(stream.Process(stream.KeyBy(in, itself), "count", newCounter), "out", sink)
	}
	r := launch(t, dir, local.Options{Parallelism: 1}, build)
	r.reach(first)
	r.checkpoint()
	visible(t, sink, 1)
	first.Open()
	r.reach(second)
	r.checkpoint()
	visible(t, sink, 2)
	r.kill()
	second.Open()
	return last, build
}

func scripted(j *stream.Job, id string, first, second, last *jobtest.Gate) stream.Stream[string] {
	return jobtest.Script(j, id, jobtest.R("a", 1), jobtest.Hold[string](first), jobtest.R("a", 2), jobtest.Hold[string](second), jobtest.R("a", 3), jobtest.Hold[string](last))
}

// An attempt to restore an older snapshot that is incompatible with the job does not change the
// restore point. The ordinary command still resumes from the newest snapshot.
func TestIncompatibleRewindChangesNothing(t *testing.T) {
	t.Parallel()
	opened := func() *jobtest.Gate {
		g := jobtest.NewGate()
		g.Open()
		return g
	}
	sink := collect.NewExactlyOnce[string]()
	for name, c := range map[string]struct {
		build func(*stream.Job)
		says  string
	}{
		"a source of another id": {func(j *stream.Job) {
			stream.To(stream.Process(stream.KeyBy(scripted(j, "other", opened(), opened(), opened()), itself), "count", newCounter), "out", sink)
		}, `holds state of operator "in"`},
		"state of another form": {func(j *stream.Job) {
			stream.To(stream.Process(stream.KeyBy(scripted(j, "in", opened(), opened(), opened()), itself), "count", newOtherCounter), "out", sink)
		}, `state "n" is stored as`},
		"keys of another type": {func(j *stream.Job) {
			in := stream.KeyBy(scripted(j, "in", opened(), opened(), opened()), func(s string) int64 { return int64(len(s)) })
			stream.To(stream.Process(in, "count", newNumbered), "out", sink)
		}, "a key type cannot change"},
		"a sink that is gone": {func(j *stream.Job) {
			stream.To(stream.Process(stream.KeyBy(scripted(j, "in", opened(), opened(), opened()), itself), "count", newCounter), "renamed", sink)
		}, "the job no longer has a committing sink with that id"},
		"a sink that has lost it": {func(j *stream.Job) {
			stream.To(stream.Process(stream.KeyBy(scripted(j, "in", opened(), opened(), opened()), itself), "count", newCounter), "out", aborted{sink})
		}, "1 lost, 0 of unknown outcome"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			sink := collect.NewExactlyOnce[string]()
			last, build := twoCheckpoints(t, dir, sink)
			back := local.Options{RestorePath: filepath.Join(dir, "test", "chk-1"), Rewind: true}
			if name == "a sink that is gone" || name == "a sink that has lost it" {
				// Nothing proves that the newest snapshot is committed.
				back = local.Options{RestorePath: filepath.Join(dir, "test", "chk-2")}
			}
			expect.Error(t, launch(t, dir, back, c.build).result(), c.says)

			r := launch(t, dir, local.Options{}, build)
			if e := r.wait(local.Started); e.Checkpoint != 2 {
				t.Errorf("the ordinary command resumed from %d", e.Checkpoint)
			}
			last.Open()
			r.end()
			want(t, "output", sink.Values(), "a=1", "a=2", "a=3")
		})
	}
}

// newNumbered is a counter of keys that are numbers.
func newNumbered(r *state.Registry) *numberedCounter {
	return &numberedCounter{state.ValueIn[int64](r, "n")}
}

type numberedCounter struct{ n state.Value[int64] }

func (f *numberedCounter) Process(c *stream.Ctx[int64, string], v string) error {
	c.Emit(v)
	return nil
}

// A failure after the attempt is recorded in the ledger reports the new restore point.
func TestFailureAfterRewindReportsRestorePoint(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sink := collect.NewExactlyOnce[string]()
	last, build := twoCheckpoints(t, dir, sink)
	last.Open()
	err := launch(t, dir, local.Options{RestorePath: filepath.Join(dir, "test", "chk-1"), Rewind: true}, func(j *stream.Job) {
		in := scripted(j, "in", last, last, last)
		stream.To(stream.Process(stream.KeyBy(in, itself), "count", newBroken), "out", sink)
	}).result()
	expect.Error(t, err, "no access", "the restore point changed to test/chk-1 (id 1, attempt 1) in this attempt", "not from test/chk-2", "The previous restore point cannot be restored: test/chk-2 (id 2, attempt 1) is superseded: attempt 2 restored the older snapshot test/chk-1")
	r := launch(t, dir, local.Options{}, build)
	if e := r.wait(local.Started); e.Checkpoint != 1 {
		t.Errorf("the ordinary command resumed from %d", e.Checkpoint)
	}
	r.end()
}

// The last of several attempts also reports the new restore point, even in another process, until a
// checkpoint completes.
func TestRestorePointIsReportedAfterRestarts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sink := collect.NewExactlyOnce[string]()
	last, build := twoCheckpoints(t, dir, sink)
	fails := func(j *stream.Job) {
		in := scripted(j, "in", last, last, last)
		stream.To(stream.Process(stream.KeyBy(in, itself), "count", newBroken), "out", sink)
	}
	o := local.Options{RestorePath: filepath.Join(dir, "test", "chk-1"), Rewind: true, Restart: checkpoint.FixedDelay{Attempts: 2, Delay: time.Millisecond}}
	says := []string{"no access", "the restore point changed to test/chk-1 (id 1, attempt 1) in attempt 2", "not from test/chk-2", "The previous restore point cannot be restored: test/chk-2 (id 2, attempt 1) is superseded: attempt 4 restored the older snapshot test/chk-1"}
	expect.Error(t, launch(t, dir, o, fails).result(), says...)
	says[3] = "attempt 5 restored the older snapshot test/chk-1"
	expect.Error(t, launch(t, dir, local.Options{}, fails).result(), says...)

	r := launch(t, dir, local.Options{}, build)
	r.wait(local.Started)
	r.checkpoint()
	r.kill()
	err := launch(t, dir, local.Options{}, fails).result()
	expect.Error(t, err, "no access")
	if strings.Contains(err.Error(), "the restore point changed") {
		t.Errorf("the error mentions the restore point after a newer checkpoint: %v", err)
	}
}
