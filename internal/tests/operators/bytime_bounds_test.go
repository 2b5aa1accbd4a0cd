//go:build long

package operators

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// entries returns the number of keys in the operator's store.
func (s *subtask) entries() int { return s.op.(interface{ Len() int }).Len() }

// uniqueKeys returns 500 records with keys of their own, at the time of a step.
func uniqueKeys(step int64) []rec {
	records := make([]rec, 500)
	for i := range records {
		records[i] = rec{Key: strconv.FormatInt(step*500+int64(i), 10), Text: strings.Repeat("x", 100), N: 1, At: step}
	}
	return records
}

func TestEarlyRecordsDoNotKeepALogAlive(t *testing.T) {
	const steps, future = 400, 1_000_000
	for name, add := range map[string]operatorOf{"join": intervalJoinOp(0, 10*ms), "pattern": patternOp(pattern.Begin("a", hasRemainder(0)))} {
		s := newSubtask(t, add, fullCheckpoints)
		var early []rec
		for step := range int64(steps) {
			batch := uniqueKeys(step)
			for _, i := range []int{0, 125, 250, 375} {
				batch[i].At, batch[i].N = future, 0
				early = append(early, batch[i])
			}
			s.push(false, batch)
			s.advance(step)
		}
		if used, all := s.pool.InUse(), int64(steps*500*100); used > all/3 {
			t.Errorf("%s: %d bytes are in use after records of %d bytes, most of which have expired", name, used, all)
		}
		if name == "join" {
			s.push(true, early)
		}
		s.advance(future)
		if len(s.results) != len(early) {
			t.Errorf("%s: %d of the %d early records have a result", name, len(s.results), len(early))
		}
	}
}

func TestMemoryOfAPeakReturnsWithoutInput(t *testing.T) {
	for name, add := range map[string]operatorOf{
		"join": intervalJoinOp(0, 10*ms), "tumbling": tumblingOp(1000 * ms), "pattern": patternOp(pattern.Begin("a", hasRemainder(0))),
	} {
		s := newSubtask(t, add, fullCheckpoints)
		for step := range int64(400) {
			s.push(false, uniqueKeys(step))
		}
		last := []rec{{Key: "last", At: 5000}}
		s.push(false, last)
		peak := s.pool.InUse()
		s.advance(2000)
		expect.NoError(t, s.op.CheckpointComplete(1))
		if used := s.pool.InUse(); used > peak/20 {
			t.Errorf("%s: one record takes %d bytes after a peak of %d", name, used, peak)
		}
		if name == "join" {
			s.push(true, last)
			if len(s.results) != 1 {
				t.Errorf("the record that was left has %d results", len(s.results))
			}
		}
	}
}

func TestRestoredFutureWindowLeavesTablesInUse(t *testing.T) {
	s := newSubtask(t, tumblingOp(10*ms), fullCheckpoints)
	s.push(false, []rec{{Key: "early", At: 1_000_000}})
	s.restart(false)
	s.push(false, uniqueKeys(0))
	if s.entries() != 1 {
		t.Errorf("the store has %d keys, want only the restored one", s.entries())
	}
}

// discardedSections is a writer that takes large sections in parts.
type discardedSections struct{ bytes int }

func (d *discardedSections) Section(_ snapshot.State, _ int, data []byte) error {
	d.bytes += len(data)
	return nil
}

func (d *discardedSections) StreamSection(_ snapshot.State, _, size int, write func(io.Writer) error) error {
	d.bytes += size
	return write(io.Discard)
}

func TestSnapshotDoesNotCopyTheRecordsOfAHotKey(t *testing.T) {
	s := newSubtask(t, patternOp(pattern.Begin("a", hasRemainder(0))), fullCheckpoints)
	batch := slices.Repeat([]rec{{Key: "hot", Text: strings.Repeat("x", 4000)}}, 500)
	for step := range 20 {
		s.push(false, batch)
		if step == 9 {
			s.restart(false)
		}
	}
	part, w := s.freeze(), new(discardedSections)
	defer part.Keyed.Release()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for g := range subtaskGroups {
		expect.NoError(t, part.Keyed.EncodeGroup(g, w))
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; w.bytes < 20*500*4000 || allocated > uint64(w.bytes/4) {
		t.Errorf("a snapshot of %d bytes has allocated %d", w.bytes, allocated)
	}
}

func TestLogCountsForItsState(t *testing.T) {
	s := newSubtask(t, patternOp(pattern.Begin("a", hasRemainder(0))), fullCheckpoints)
	for step := range int64(40) {
		s.push(false, uniqueKeys(step))
	}
	if u := s.pool.Usage(); u.ByOperator["op"] < u.InUse*9/10 {
		t.Errorf("the operator accounts for %d of %d bytes", u.ByOperator["op"], u.InUse)
	}
	limited := memory.NewPool(1 << 20)
	expect.NoError(t, s.op.Close())
	expect.NoError(t, s.pool.Close())
	s.pool = limited
	s.open(nil)
	defer func() {
		if text := fmt.Sprint(recover()); !strings.Contains(text, `largest states, in bytes: operator "op" state "waiting records"`) {
			t.Errorf("the failure is %s", text)
		}
	}()
	for step := range int64(40) {
		s.push(false, uniqueKeys(step))
	}
}

func TestKeyWithManyRecordsMovesToTheStore(t *testing.T) {
	s := newSubtask(t, intervalJoinOp(time.Hour, time.Hour), fullCheckpoints)
	for step := range int64(40) {
		s.push(step%2 == 0, []rec{{Key: "hot", At: step}})
	}
	if s.entries() != 1 {
		t.Errorf("the store has %d keys, want the key with many records on both inputs", s.entries())
	}
	for range 20 {
		s.push(false, slices.Repeat([]rec{{Key: "without partners"}}, 500))
	}
	if s.entries() != 2 {
		t.Errorf("the store has %d keys, want also the key with many records on one input", s.entries())
	}
}

// The records of the frequent key arrive out of order, before and after their partner, and while the index grows.
func TestKeyWithOnePartnerStaysInTheLogs(t *testing.T) {
	got, want := newSubtask(t, intervalJoinOp(-time.Hour, time.Hour), fullCheckpoints), newSubtask(t, intervalJoinOp(-time.Hour, time.Hour), storeOnly)
	for _, s := range []*subtask{got, want} {
		for step := range int64(20) {
			if step == 10 {
				s.push(false, []rec{{Key: "hot"}})
			}
			for i := range int64(50) {
				s.push(true, []rec{{Key: "hot", N: step*50 + i, At: i % 7}})
			}
			s.push(true, uniqueKeys(step))
		}
		s.push(false, uniqueKeys(3))
	}
	requireSameResults(t, got, want)
	if got.entries() != 0 {
		t.Errorf("the store has %d keys, want none", got.entries())
	}
}

// A condition never sees what the codec omits, so a result does not depend on when conditions are evaluated.
func TestConditionsSeeRecordsAsTheyAreStored(t *testing.T) {
	type partly struct {
		Key    string
		Hidden bool `avro:"-"`
	}
	h := streamtest.New(t, func(s stream.Stream[partly]) stream.Stream[string] {
		p := pattern.Begin("a", func(p partly) bool { return !p.Hidden })
		return stream.Match(stream.KeyBy(s, func(p partly) string { return p.Key }), "op", p, func(key string, _ pattern.Match[partly]) string { return key })
	})
	h.PushAt(time.UnixMilli(1), partly{"k", true})
	h.End()
	h.Expect("k")
}

// emptyAggregator is an aggregator whose accumulator takes no memory.
type emptyAggregator struct{}

func (emptyAggregator) Kind() string                  { return "seen" }
func (emptyAggregator) Init(*struct{})                {}
func (emptyAggregator) Add(*struct{}, rec) error      { return nil }
func (emptyAggregator) Merge(_, _ *struct{}) error    { return nil }
func (emptyAggregator) Result(*struct{}) (bool, bool) { return true, true }

// collectingSections runs the garbage collector in the middle of a snapshot.
type collectingSections struct{ sections }

func (w *collectingSections) Section(st snapshot.State, count int, data []byte) error {
	runtime.GC()
	return w.sections.Section(st, count, data)
}

// A snapshot points to the accumulators in its copy of a table. The collector ends the process if such a
// pointer is past the copy, in a free object.
func TestSnapshotOfEmptyAccumulatorsSurvivesACollection(t *testing.T) {
	s := newSubtask(t, func(a, _ stream.Keyed[string, rec]) stream.Stream[string] {
		return stream.Aggregate(a, "op", window.Tumbling(ms), agg.Aggregator[rec, struct{}, bool](emptyAggregator{}), func(key string, _ window.Span, _ bool) string {
			return key
		})
	}, fullCheckpoints)
	const keys = 16
	for _, r := range uniqueKeys(0)[:keys] {
		s.push(false, []rec{r})
		runtime.GC() // Two collections empty the pool of buffers, so the copy gets one of its own size.
		runtime.GC()
		part, w := s.freeze(), new(collectingSections)
		for w.group = range subtaskGroups {
			expect.NoError(t, part.Keyed.EncodeGroup(w.group, w))
		}
		part.Keyed.Release()
	}
	s.restart(false)
	s.advance(1)
	if len(s.results) != keys {
		t.Errorf("%d of %d keys have a result", len(s.results), keys)
	}
}
