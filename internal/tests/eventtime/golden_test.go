//go:build long

package eventtime

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// restoreGolden starts a job from a checked-in savepoint, which the same job has written a second after its start.
func (f *fixture) restoreGolden(name string, build pipeline) *runner.Handle {
	f.Helper()
	path := golden.Copy(f.T, "testdata/"+name, func() string {
		h := f.start(1, build)
		pass(time.Second)
		path, err := h.StopWithSavepoint(f.ctx, f.TempDir())
		f.must(err)
		return path
	})
	f.dir, f.out = f.TempDir(), collect.New[int64]()
	return f.start(1, build, runner.WithRestore(path))
}

// The snapshot has the member ahead. No record follows the restore, so only the stored times can close the window.
func TestGoldenTimesThatAreAhead(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		in, soon := streamtest.NewSource[int64](f.T), time.Now().Unix()+10*minute
		in.Push(soon, soon+1)
		h := f.restoreGolden("ahead", func(j *stream.Job) stream.Stream[int64] { return seconds(in.Stream(j, "in", inOrder)) })
		pass(5 * time.Minute)
		f.wantCount(0, h.Status().RecordsLate)
		pass(10 * time.Minute)
		f.wantCount(1, h.Status().RecordsLate)
	})
}

// The snapshot has the member input_splits. The first source has no backlog after the restore, so only its stored
// watermark keeps the second from overtaking it.
func TestGoldenSplitsOfAnAssigner(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		first, second := streamtest.NewSource[int64](f.T), streamtest.NewSource[int64](f.T)
		first.Push(100)
		second.Push(10)
		h := f.restoreGolden("input-splits", func(j *stream.Job) stream.Stream[int64] {
			both := stream.Union(first.Stream(j, "first", inOrder), second.Stream(j, "second", inOrder))
			return seconds(stream.AssignEventTime(both, "time", inOrder))
		})
		pass(time.Minute)
		second.Push(200)
		pass(time.Minute)
		first.Push(150)
		pass(time.Minute)
		f.wantCount(2, h.Status().RecordsLate)
		f.want(10, 100)
	})
}
