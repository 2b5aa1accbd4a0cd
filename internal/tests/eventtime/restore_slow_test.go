//go:build long

package eventtime

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// slowOpener passes its records on. It opens before the reader of its stage, and so delays that reader.
type slowOpener struct{ opening *delay }

func (s slowOpener) Open(*stream.Runtime) error {
	s.opening.wait()
	return nil
}

func (slowOpener) Process(c *stream.Ctx[stream.NoKey, int64], n int64) error {
	c.Emit(n)
	return nil
}

// pausedChain is a job whose hybrid source has read its second source for a while, and reads nothing more. Its split
// goes back to the enumerator at each restore.
type pausedChain struct {
	*fixture
	limit   *ratelimit.Rate
	archive string
	opening delay
}

// chainWatermark is the watermark after the records of a pausedChain, which all have the time 100 s.
const chainWatermark = 99_999

func newPausedChain(f *fixture) *pausedChain {
	return &pausedChain{fixture: f, limit: ratelimit.PerSecond(1), archive: f.TempDir()}
}

func (c *pausedChain) begin(opts ...runner.Option) *runner.Handle {
	return c.start(1, func(j *stream.Job) stream.Stream[int64] {
		live := ratelimit.Limit(datagen.Source(-1, func(int64) int64 { return 100 }), c.limit)
		in := stream.From(j, "in", hybrid.Then(hybrid.New(files(c.archive)), live), inOrder)
		return stream.ProcessUnkeyed(in, "opener", func(*state.Registry) slowOpener { return slowOpener{&c.opening} })
	}, opts...)
}

func (c *pausedChain) readAndStop() {
	h := c.begin()
	pass(10 * time.Second)
	c.must(c.limit.Set(0))
	c.must(h.Stop(c.ctx))
}

// saveDuringASlowStart returns a savepoint that was begun before the reader had its split again.
func (c *pausedChain) saveDuringASlowStart() string {
	c.readAndStop()
	c.opening.once(5 * time.Second)
	h := c.begin()
	pass(time.Second)
	path, err := h.StopWithSavepoint(c.ctx, c.TempDir())
	c.must(err)
	return path
}

func (c *pausedChain) wantWatermarkAfterAStart(opts ...runner.Option) {
	c.must(c.limit.Set(0))
	h := c.begin(opts...)
	pass(10 * time.Second)
	if got := h.Status().Operators[0].Watermark; got != chainWatermark {
		c.Errorf("the source has the watermark %d, want %d", got, chainWatermark)
	}
}

func TestHybridSourceRestoresItsWatermarks(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		c := newPausedChain(f)
		c.readAndStop()
		c.opening.once(5 * time.Second)
		c.wantWatermarkAfterAStart()
	})
}

func TestSnapshotDuringASlowStartKeepsTheWatermarks(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		c := newPausedChain(f)
		c.wantWatermarkAfterAStart(runner.WithRestore(c.saveDuringASlowStart()))
	})
}

// The snapshot has the member unassigned.
func TestGoldenUnassignedSplit(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		c := newPausedChain(f)
		path := golden.Copy(f.T, "testdata/unassigned", c.saveDuringASlowStart)
		f.dir = f.TempDir()
		c.wantWatermarkAfterAStart(runner.WithRestore(path))
	})
}
