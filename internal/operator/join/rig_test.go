package join_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const ms = time.Millisecond

// rec is the record of both inputs.
type rec struct {
	Key  int64
	Name string
	At   int64
}

func (r rec) key() int64      { return r.Key }
func (r rec) time() time.Time { return at(r.At) }

// deleted reports whether a record of the second input is a deletion.
func (r rec) deleted() bool { return strings.HasPrefix(r.Name, "del") }

// r returns a record of key 1 that is named for its time.
func r(prefix string, at int64) rec { return rec{1, fmt.Sprint(prefix, at), at} }

func at(millis int64) time.Time { return time.UnixMilli(millis) }

type (
	inputs  = stream.Connected[stream.Keyed[int64, rec], stream.Keyed[int64, rec]]
	joiner  = func(inputs) stream.Stream[string]
	harness = streamtest.ConnectedHarness[rec, rec, string]
)

var (
	lateFirst  = stream.NewTag[rec]("late-first")
	lateSecond = stream.NewTag[rec]("late-second")
	keepLate   = []stream.Option{stream.LateFirstTo(lateFirst), stream.LateSecondTo(lateSecond)}
)

func connect(a, b stream.Stream[rec]) inputs {
	return stream.Connect(stream.KeyBy(a, rec.key), stream.KeyBy(b, rec.key))
}

func start(t *testing.T, join joiner, opts ...streamtest.Option) *harness {
	t.Helper()
	return streamtest.NewConnected(t, func(a, b stream.Stream[rec]) stream.Stream[string] { return join(connect(a, b)) },
		append(opts, streamtest.Timestamps(rec.time))...)
}

func full(a, b *rec) string {
	name := func(r *rec) string {
		if r == nil {
			return "-"
		}
		return r.Name
	}
	return name(a) + "+" + name(b)
}

func inner(a, b rec) string          { return full(&a, &b) }
func left(a rec, b *rec) string      { return full(&a, b) }
func right(a *rec, b rec) string     { return full(a, &b) }
func timed(s string, t int64) string { return fmt.Sprint(s, " @", t) }

// take returns the new results with their event times.
func take(h *harness) (got []string) {
	for _, r := range h.TakeRecords() {
		got = append(got, timed(r.Value, r.Time.UnixMilli()))
	}
	return got
}

// expect compares the new results, in order.
func expect(t *testing.T, h *harness, want ...string) {
	t.Helper()
	if got := take(h); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// expectKeys compares the keys that have a value in any of the states.
func expectKeys(t *testing.T, h *harness, states []string, want ...int64) {
	t.Helper()
	var got []int64
	for _, name := range states {
		got = append(got, streamtest.Keys[int64](h, name)...)
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Fatalf("the keys with state in %v are %v, want %v", states, got, want)
	}
}

func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("the error is %v, want %q in it", err, part)
		}
	}
}

// build builds a job with a join.
func build(join joiner) (*graph.Graph, error) {
	j := stream.NewJob("test")
	stream.Print(join(connect(stream.FromSlice(j, "a", []rec{}), stream.FromSlice(j, "b", []rec{}))), "out")
	return j.Build()
}

func buildError(join joiner) error {
	_, err := build(join)
	return err
}

// restoreError returns the error of restoring the snapshot of h into another join.
func restoreError(t *testing.T, h *harness, join joiner) error {
	t.Helper()
	next := start(t, join, streamtest.From(h.Snapshot()))
	return next.Try(func() { next.Push(r("a", 1000)) })
}

func onBothBackends(t *testing.T, test func(*testing.T, streamtest.Option)) {
	for _, b := range []stream.StateBackend{stream.Heap, stream.LSM} {
		t.Run(string(b), func(t *testing.T) { test(t, streamtest.Backend(b)) })
	}
}
