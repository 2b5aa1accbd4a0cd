package connectortest

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/weirstream/weir/connector"
)

// SourceSuite describes a source to [TestSource]. The source must be bounded, and its input must
// not change.
type SourceSuite[T any, S connector.Split, E any] struct {
	// New creates the source. It is called for every attempt, and each source must read the same
	// input.
	New func() connector.Source[T, S, E]
	// Want holds all expected records, in any order. About twenty records in three or more splits
	// of different lengths find most bugs.
	Want []T
	// Key returns a string that identifies a record. The default formats the record with %v.
	Key func(T) string
	// Time returns a record's event time in milliseconds, which must increase within each split. If
	// Time is nil, watermarks are not tested.
	Time func(T) int64
	// Points limits the number of positions at which a run is interrupted. They are spread evenly
	// over the input. The default is 25, and the minimum is 1.
	Points int
	// Timeout is the time after which a run that hangs fails. The default is 60 s.
	Timeout time.Duration
	// Linger is how long goroutines may keep running after a run is closed. For example, a test
	// server may notice only at the end of a long poll that its client is gone. The default is 5 s.
	Linger time.Duration
}

// TestSource is the acceptance suite for sources. It checks the contracts of [connector.Enumerator]
// and [connector.Reader] as far as they can be observed from outside, in these subtests:
//
//   - Complete: every record is emitted exactly once at any parallelism and batch size, and every
//     reader ends, but not too early.
//   - EarlyPoll: no record is lost if a reader is polled before its first split arrives.
//   - Resume, Rescale: a snapshot taken at any record can be restored repeatedly and at any
//     parallelism. The source resumes after that record and keeps the order within each split.
//   - Reassign: when one or several readers fail while the enumerator keeps running, no record is
//     lost or duplicated.
//   - Pause: a paused split emits nothing, and emits all its records once it is resumed. This holds
//     at any parallelism, next to running splits, and across a snapshot and restore.
//   - Watermark: the event time of one split does not make the records of another split late, and a
//     finished split does not hold back the watermark.
//   - Idle: a [connector.CatchUpReporter] never confirms that a split is caught up while it has
//     records left, including records that are fetched but not yet emitted.
//   - Leak: no goroutine is left behind, wherever a run is interrupted.
//
// The suite also logs a warning for a field that a codec drops, and for a poll with records of two splits.
// These explain a failure, but cause none by themselves; go test -v shows them for a source that passes.
func TestSource[T any, S connector.Split, E any](t *testing.T, s SourceSuite[T, S, E]) {
	if s.Key == nil {
		s.Key = func(v T) string { return fmt.Sprintf("%v", v) }
	}
	if s.Points == 0 {
		s.Points = 25
	}
	if s.Timeout == 0 {
		s.Timeout = time.Minute
	}
	if s.Linger == 0 {
		s.Linger = 5 * time.Second
	}
	if !s.New().Bounded() {
		t.Fatal("the source is unbounded, so the suite would never finish; make SourceSuite.New return a source that stops at the end of the existing input")
	}
	for _, part := range []struct {
		name string
		test func(*testing.T, suitePart[T, S, E])
	}{
		{"Complete", testComplete[T, S, E]},
		{"EarlyPoll", testEarlyPoll[T, S, E]},
		{"Resume", testResume[T, S, E]},
		{"Rescale", testRescale[T, S, E]},
		{"Reassign", testReassign[T, S, E]},
		{"Pause", testPause[T, S, E]},
		{"Watermark", testWatermark[T, S, E]},
		{"Idle", testIdle[T, S, E]},
		{"Leak", testLeak[T, S, E]},
	} {
		t.Run(part.name, func(t *testing.T) {
			tested := suitePart[T, S, E]{s, map[string]bool{}}
			defer tested.wantNoLeak(t, goleak.IgnoreCurrent())
			if part.name != "Watermark" {
				tested.Time = nil // only the Watermark subtest checks watermarks
			}
			part.test(t, tested)
		})
	}
}

func testComplete[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	for _, parallelism := range []int{1, 2, 3, 8} {
		for _, batch := range []int{1, 3, 1024} {
			r := s.start(t, parallelism, nil, batch)
			r.toEnd()
			r.wantAll(r.records, fmt.Sprintf("parallelism %d, batches of %d", parallelism, batch))
			r.wantFinished()
			snap := r.Snapshot(1)
			r.close()
			again := s.start(t, parallelism, snap, batch)
			again.toEnd()
			if n := len(again.records); n > 0 {
				t.Fatalf("the source emitted %d records after it was restored from a snapshot taken at the end of its input", n)
			}
			again.close()
		}
	}
}

func testResume[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	order := s.reference(t, 1)
	for _, n := range s.points() {
		first := s.start(t, 1, nil, 1)
		first.until(n)
		before, snap := first.records, first.Snapshot(1)
		first.until(min(n+2, len(s.Want))) // records after the snapshot are discarded
		first.close()
		for range 2 { // a second restore must give the same result
			second := s.start(t, 1, snap, 3)
			second.toEnd()
			second.wantOrder(join(before, second.records), order, fmt.Sprintf("resumed at record %d", n))
			second.close()
		}
	}
}

func testRescale[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	for _, parallelism := range [][3]int{{1, 3, 2}, {3, 1, 4}, {2, 5, 1}} {
		order := s.reference(t, parallelism[0])
		for _, n := range s.points() {
			var before []Emitted[T]
			var snap *SourceSnapshot
			for i, at := range []int{n / 2, n} { // the second snapshot is taken by a restored source
				r := s.start(t, parallelism[i], snap, 2)
				r.until(at - len(before))
				before, snap = join(before, r.records), r.Snapshot(int64(i+1))
				r.close()
			}
			last := s.start(t, parallelism[2], snap, 1024)
			last.toEnd()
			last.wantOrder(join(before, last.records), order, fmt.Sprintf("parallelism %v, resumed at record %d", parallelism, n))
			last.wantFinished()
			last.close()
		}
	}
}

func testReassign[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	order := s.reference(t, 2)
	for _, n := range s.points() {
		for _, how := range []string{"before any checkpoint", "after a checkpoint", "during a checkpoint", "both, one after the other", "both at once"} {
			r := s.start(t, 2, nil, 1)
			r.until(n / 2)
			if how != "before any checkpoint" {
				r.Snapshot(1)
			}
			if how == "after a checkpoint" || how == "both, one after the other" {
				r.Complete(1)
			}
			r.until(n)
			if how == "both at once" {
				r.FailReader(0, 1)
			} else {
				r.FailReader(n % 2)
			}
			if how == "both, one after the other" {
				r.until(min(n+2, len(s.Want)))
				r.Snapshot(2)
				r.Complete(2)
				r.FailReader(1 - n%2)
			}
			r.toEnd()
			r.wantOrder(r.records, order, fmt.Sprintf("a reader failed at record %d, %s", n, how))
			r.close()
		}
	}
}

func testPause[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	order := s.reference(t, 1)
	r := s.start(t, 1, nil, 1)
	for n := 0; n < len(s.Want); n = len(r.records) + 1 {
		r.until(n)
		all := r.splits(0)
		r.Pause(0, all, nil)
		r.spin() // a split that emits now fails the run
		r.wantQuiet(0)
		if len(all) > 1 {
			r.Pause(0, nil, all[:1])
			r.spin()
			r.Pause(0, nil, all[1:])
		} else {
			r.Pause(0, nil, all)
		}
	}
	r.toEnd()
	r.wantOrder(r.records, order, "paused at every record")
	r.close()
	for _, parallelism := range []int{1, 3} {
		testPauseOne(t, s, parallelism)
	}
}

// testPauseOne pauses one split of each reader while the other splits run, and takes a snapshot. It
// then finishes both the original run and a run restored from the snapshot.
func testPauseOne[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E], parallelism int) {
	order := s.reference(t, parallelism)
	for _, n := range s.points() {
		r := s.start(t, parallelism, nil, 2)
		r.until(n)
		paused := make([][]string, parallelism)
		for i := range parallelism {
			paused[i] = r.splits(i)[:min(1, len(r.splits(i)))]
			r.Pause(i, paused[i], nil)
		}
		r.spin()
		before, snap := r.records, r.Snapshot(1)

		restored := s.start(t, 4-parallelism, snap, 3)
		restored.toEnd()
		restored.wantOrder(join(before, restored.records), order, fmt.Sprintf("parallelism %d, resumed at record %d with splits paused", parallelism, n))
		restored.close()

		for i, ids := range paused {
			r.Pause(i, nil, ids)
		}
		r.toEnd()
		r.wantOrder(r.records, order, fmt.Sprintf("parallelism %d, a split of each reader paused at record %d", parallelism, n))
		r.wantFinished()
		r.close()
	}
}

func testLeak[T any, S connector.Split, E any](t *testing.T, s suitePart[T, S, E]) {
	ignored := goleak.IgnoreCurrent()
	run := newSourceRun(s.New(), &Context{Ctx: t.Context()})
	defer run.cancel()
	reader, err := run.source.NewReader(readerContext[T, S, E]{run, &sourceReader[T, S]{}, 0, 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := reader.Close(); err != nil {
		t.Errorf("closing a reader that was not started: %v", err)
	}
	for _, n := range []int{0, 1, len(s.Want) / 2} {
		r := s.start(t, 2, nil, 1)
		r.until(n)
		r.close()
		s.wantNoLeak(t, ignored)
	}
}

// wantNoLeak waits up to Linger for all goroutines to end, except those that ignored names.
func (s suitePart[T, S, E]) wantNoLeak(t *testing.T, ignored goleak.Option) {
	t.Helper()
	end := time.Now().Add(s.Linger)
	for {
		err := goleak.Find(ignored)
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Error(err)
			return
		}
	}
}

// points returns the record counts at which to interrupt a run.
func (s suitePart[T, S, E]) points() []int {
	n := len(s.Want)
	step := max(1, (n+s.Points)/s.Points)
	var points []int
	for at := 0; at < n; at += step {
		points = append(points, at)
	}
	return append(points, n)
}

// reference returns the keys of each split's records, in order, from an uninterrupted run.
func (s suitePart[T, S, E]) reference(t *testing.T, parallelism int) map[string][]string {
	t.Helper()
	r := s.start(t, parallelism, nil, 1024)
	defer r.close()
	r.toEnd()
	return r.bySplit(r.records)
}

func join[T any](a, b []Emitted[T]) []Emitted[T] { return append(slices.Clone(a), b...) }

// bySplit returns the keys of each split's records.
func (r *checkedRun[T, S, E]) bySplit(records []Emitted[T]) map[string][]string {
	order := map[string][]string{}
	for _, e := range records {
		order[e.Split] = append(order[e.Split], r.suite.Key(e.Value))
	}
	return order
}

func (r *checkedRun[T, S, E]) wantAll(records []Emitted[T], when string) {
	r.t.Helper()
	count := map[string]int{}
	for _, v := range r.suite.Want {
		count[r.suite.Key(v)]++
	}
	for _, e := range records {
		count[r.suite.Key(e.Value)]--
	}
	for _, k := range slices.Sorted(maps.Keys(count)) {
		switch n := count[k]; {
		case n > 0:
			r.t.Errorf("%s: record %s is missing %d times", when, k, n)
		case n < 0:
			r.t.Errorf("%s: record %s was emitted %d times too often", when, k, -n)
		}
	}
	if r.t.Failed() {
		r.t.FailNow()
	}
}

func (r *checkedRun[T, S, E]) wantOrder(records []Emitted[T], order map[string][]string, when string) {
	r.t.Helper()
	r.wantAll(records, when)
	got := r.bySplit(records)
	for _, split := range slices.Sorted(maps.Keys(order)) {
		if !slices.Equal(got[split], order[split]) {
			r.t.Fatalf("%s: split %s emitted %q, want %q", when, split, got[split], order[split])
		}
	}
}
