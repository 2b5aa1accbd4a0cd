//go:build long

package eventtime

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

const eraseWithin = 4 * time.Minute

// ttlJob runs a stateProbe through all its starts, on a simulated clock.
type ttlJob struct {
	*testing.T
	*runner.Handle
	dir      string
	in       *streamtest.Source[event]
	out      *collect.Sink[string]
	options  []runner.Option
	pipeline func(events) texts
}

func newTTLJob(t *testing.T, keys ...string) *ttlJob {
	j := &ttlJob{T: t, dir: t.TempDir(), in: streamtest.NewSource[event](t), out: collect.New[string](), pipeline: probing()}
	j.options = []runner.Option{runner.WithLogger(slog.New(slog.DiscardHandler))}
	keys = append(keys, "execution.checkpointing.dir="+j.dir, "execution.checkpointing.interval=10s",
		"state.erase-within="+eraseWithin.String(), "restart-strategy.type=none", "pipeline.max-parallelism=4")
	for _, pair := range keys {
		key, value, _ := strings.Cut(pair, "=")
		j.options = append(j.options, runner.WithOption(key, value))
	}
	return j
}

func inEachTTLSetting(t *testing.T, story func(*ttlJob)) {
	for name, keys := range map[string][]string{
		"incremental": {"execution.checkpointing.incremental=true"},
		"lsm":         {"state.backend.type=lsm", "state.backend.lsm.memory=1mb", "state.backend.lsm.dir=" + t.TempDir()},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { story(newTTLJob(t, keys...)) }) })
	}
}

// ttlDisorder is above that of randomEvent.
const ttlDisorder = 8 * lifetime

func (j *ttlJob) start(parallelism int, opts ...runner.Option) {
	build := func(g *stream.Job) {
		stream.To(j.pipeline(j.in.Stream(g, "in", watermark.Bounded(ttlDisorder, event.time))), "out", j.out)
	}
	opts = append(opts, runner.WithParallelism(parallelism))
	h, err := runner.Start(j.T.Context(), "job", build, slices.Concat(j.options, opts)...)
	expect.NoError(j.T, err)
	j.Cleanup(func() { h.Cancel(); _ = h.Wait() }) // A cancellation is an error.
	j.Handle = h
	pass(time.Second)
}

// push returns when a checkpoint has the records.
func (j *ttlJob) push(records ...event) {
	j.in.Push(records...)
	pass(11 * time.Second)
}

func (j *ttlJob) stop() { expect.NoError(j.T, j.Stop(j.T.Context())) }

// The model gets no watermark, so it is also that of a replay.
func TestRestartsAndDowntimeChangeNoResult(t *testing.T) {
	inEachTTLSetting(t, func(j *ttlJob) {
		r, m, now := rand.New(rand.NewPCG(1, 0)), newTTLModel(false), int64(1000)
		for _, parallelism := range []int{1, 1, 3, 2, 2} {
			j.start(parallelism)
			for range 3 {
				batch := make([]event, 2000)
				for i := range batch {
					batch[i] = randomEvent(r, []int{5, 5000}[i%2], now+int64(i/5))
					m.push(batch[i])
				}
				now += 400
				j.push(batch...)
			}
			j.stop()
			pass(24 * time.Hour)
		}
		expectSame(j.T, j.out.Values(), m.out)
	})
}

// advancingTo returns a record that moves the watermark to a time.
func advancingTo(to int64) event { return event{Key: "other", At: to + ttlDisorder.Milliseconds() + 1} }

func TestLiveReadsSeeTheStateAtTheWatermark(t *testing.T) {
	inEachTTLSetting(t, func(j *ttlJob) {
		j.start(2)
		j.push(event{"a", 1000, 7, write}, event{"a", 1001, 8, write})
		for i, want := range [][]int64{{7, 8}, {8}, nil} {
			j.push(advancingTo(1099 + int64(i)))
			got, _, err := runner.Value[[]int64](j.T.Context(), j.Handle, "op", "list", "a")
			if err != nil || !slices.Equal(got, want) {
				j.Errorf("the list is %v, want %v; error: %v", got, want, err)
			}
		}
	})
}

func TestADrainKeepsTheState(t *testing.T) {
	inEachTTLSetting(t, func(j *ttlJob) {
		j.start(2)
		j.push(event{"a", 1000, 7, write})
		path, err := j.DrainWithSavepoint(j.T.Context(), j.TempDir())
		expect.NoError(j.T, err)
		s, err := savepoint.Open(j.T.Context(), path)
		expect.NoError(j.T, err)
		var got []string
		expect.NoError(j.T, savepoint.Each(j.T.Context(), s, "op", newStateProbe(), func(key string, p *stateProbe) error {
			v, err := p.view()
			got = append(got, v.text(key, 0))
			return err
		}))
		expectSame(j.T, got, []string{viewOfOnly(7).text("a", 0)})
	})
}

// slowProbe takes so long for its timers that a barrier passes between them.
type slowProbe struct{ *stateProbe }

func (p slowProbe) OnTimer(c *textCtx, at time.Time) error {
	<-time.After(100 * time.Millisecond)
	return p.stateProbe.OnTimer(c, at)
}

func TestOverdueTimersSeeTheirOwnTime(t *testing.T) {
	inEachTTLSetting(t, func(j *ttlJob) {
		j.pipeline = func(in events) texts {
			return stream.Process(stream.KeyBy(in, event.key), "op", func(r *state.Registry) slowProbe { return slowProbe{newStateProbe()(r)} })
		}
		const keys = 2000
		var records, overtaking []event
		var want []string
		for i := range int64(keys) {
			key, at := fmt.Sprint(i), 1000+i/4
			records = append(records, event{key, at, 7, write}, event{key, at, at + lifetimeMillis - 1, setTimer})
			want = append(want, viewOfOnly(7).text(key, at), viewOfOnly(7).text(key, at), viewOfOnly(7).text(key, at+lifetimeMillis-1))
			if i%200 == 199 {
				overtaking = append(overtaking, event{key, 9001, 0, read})
				want = append(want, stateView{}.text(key, 9001))
			}
		}
		j.start(1)
		j.push(append(records, advancingTo(9000))...)
		j.push(overtaking...)
		path, err := j.Savepoint(j.T.Context(), j.TempDir())
		expect.NoError(j.T, err)
		j.Cancel()
		<-j.Done()
		got := j.out.Values()

		next := newTTLJob(j.T)
		next.in, next.pipeline = j.in, j.pipeline
		next.start(2, runner.WithRestore(path))
		pass(keys * 100 * time.Millisecond)
		if len(next.out.Values()) == 0 {
			j.Fatal("no timer was overdue in the savepoint")
		}
		got = append(got, next.out.Values()...)
		want = append(want, stateView{}.text("other", advancingTo(9000).At))
		// The first job may have fired timers after the savepoint.
		slices.Sort(got)
		expectSame(j.T, slices.Compact(got), slices.Compact(want))
	})
}

// xor8 returns the XOR of all bytes that are eight apart, which is the same with any localdisk.Mask.
func xor8(data []byte) []byte {
	out := make([]byte, max(len(data)-8, 0))
	for i := range out {
		out[i] = data[i] ^ data[i+8]
	}
	return out
}

// stores reports whether a file of the checkpoints has a text.
func (j *ttlJob) stores(text string) (found bool) {
	expect.NoError(j.T, filepath.WalkDir(j.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		found = found || bytes.Contains(xor8(data), xor8([]byte(text)))
		return err
	}))
	return found
}

func TestRewritesEraseWhatHasExpired(t *testing.T) {
	const secret = "QHZKVWXJPLMRBTYGFDCNSAOEIU"
	inEachTTLSetting(t, func(j *ttlJob) {
		j.start(1)
		records := []event{{secret, 1000, 7, write}}
		for i := range 10_000 {
			records = append(records, event{fmt.Sprint(i), 1050, 1, write})
		}
		j.push(records...)
		pass(eraseWithin)
		if !j.stores(secret) {
			j.Fatal("the key is not stored before it has expired")
		}
		j.push(advancingTo(1100))
		j.stop()
		pass(eraseWithin)
		j.start(1) // The rewrite at the start has no watermark yet.
		pass(time.Minute)
		if j.stores(secret) {
			j.Error("the expired key is still stored")
		}
	})
}

func TestGoldenSnapshotOfTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTTLJob(t)
		j.start(2)
		j.push(event{"a", 1000, 7, write}, event{"b", 1050, 8, write}, advancingTo(1100))
		fresh, err := j.Savepoint(t.Context(), t.TempDir())
		expect.NoError(t, err)
		j.stop()
		j.in.Push(event{"a", 1099, 0, read}, event{"b", 1149, 0, read}, event{"b", 1150, 0, read})
		for _, path := range []string{fresh, golden.Copy(t, "testdata/ttl/v1", func() string { return fresh })} {
			next := newTTLJob(t)
			next.in = j.in
			next.start(3, runner.WithRestore(path))
			next.push()
			next.stop()
			expectSame(t, next.out.Values(), []string{stateView{}.text("a", 1099), viewOfOnly(8).text("b", 1149), stateView{}.text("b", 1150)})
		}
	})
}

func TestEditsHaveTheTimeOfTheWatermark(t *testing.T) {
	s, err := savepoint.Open(t.Context(), golden.Copy(t, "testdata/ttl/v1", nil))
	expect.NoError(t, err)
	w, dir := savepoint.From(s), filepath.Join(t.TempDir(), "edited")
	expect.NoError(t, savepoint.Edit(w, "op", newStateProbe(), func(_ string, p *stateProbe) error { return p.list.Add(9) }, "b"))
	expect.NoError(t, w.Write(t.Context(), dir))
	s, err = savepoint.Open(t.Context(), dir)
	expect.NoError(t, err)
	var got []string
	for e, err := range s.Entries(t.Context(), "op", "list") {
		expect.NoError(t, err)
		got = append(got, fmt.Sprint(e.Value, " at ", e.Accessed.UnixMilli()))
	}
	expect.NoError(t, savepoint.Each(t.Context(), s, "op", newStateProbe(), func(key string, p *stateProbe) error {
		list, err := p.list.Get()
		got = append(got, fmt.Sprint(key, list))
		return err
	}))
	expectSame(t, got, []string{"8 at 1050", "9 at 1100", "b[8 9]"})
}

func TestMistakesAreRefused(t *testing.T) {
	timed := watermark.Bounded(0, event.time)
	for want, c := range map[string]struct {
		pipeline func(events) texts
		strategy watermark.Strategy[event]
	}{
		"remove one of the two options":     {probing(state.ReturnExpiredIfNotCleanedUp), timed},
		"always counts from the last":       {runningOperators(state.OnCreateAndWrite)["Reduce"], timed},
		"sources use watermark.NoEventTime": {runningOperators(state.InEventTime)["Reduce"], watermark.NoEventTime[event]()},
	} {
		_, err := runner.Start(t.Context(), "job", func(j *stream.Job) {
			stream.To(c.pipeline(stream.FromSlice(j, "in", []event{eventAt(0)}, c.strategy)), "out", collect.New[string]())
		}, runner.WithLogger(slog.New(slog.DiscardHandler)))
		expect.Error(t, err, want)
	}
}
