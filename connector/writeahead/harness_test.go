package writeahead

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/storage"
)

// database is a destination in memory with atomic transactions.
type database[T any] struct {
	mu      sync.Mutex
	rows    []T
	times   []int64
	markers map[Key]Marker
	// batches holds the number of rows of each transaction.
	batches []int
	// before runs before a transaction commits and can fail it. after runs when it has committed and
	// can lose the response. Both may be nil.
	before, after func(ctx context.Context) error
}

func newDatabase[T any]() *database[T] { return &database[T]{markers: map[Key]Marker{}} }

func (d *database[T]) open(context.Context, connector.CommitterContext) (Publisher[T], error) {
	return d, nil
}

func (d *database[T]) Marker(_ context.Context, key Key) (Marker, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.markers[key], nil
}

func (d *database[T]) Publish(ctx context.Context, b *Batch[T]) error {
	var rows []T
	var times []int64
	err := b.Records(ctx, func(v T, at int64) error {
		rows, times = append(rows, v), append(times, at)
		return nil
	})
	if err == nil && d.before != nil {
		err = d.before(ctx)
	}
	if err == nil {
		err = d.commit(b, rows, times)
	}
	if err == nil && d.after != nil {
		err = d.after(ctx)
	}
	return err
}

func (d *database[T]) commit(b *Batch[T], rows []T, times []int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.markers[b.Key] != b.Previous {
		return errors.New("the marker has moved")
	}
	if int64(len(rows)) != b.Len {
		return connector.Fatal(fmt.Errorf("the batch has %d records, and Len is %d", len(rows), b.Len))
	}
	d.markers[b.Key] = b.Marker
	d.rows, d.times, d.batches = append(d.rows, rows...), append(d.times, times...), append(d.batches, len(rows))
	return nil
}

func (d *database[T]) Close() error { return nil }

func (d *database[T]) read() []T {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.rows)
}

// failing returns a hook that fails its first n calls.
func failing(n int, err error) func(context.Context) error {
	return func(context.Context) error {
		n--
		if n >= 0 {
			return err
		}
		return nil
	}
}

// testKey is the key of the jobs in these tests.
var testKey = Key{Lineage: "lin", Operator: "out"}

// job runs the attempts of a sink of numbers by hand.
type job struct {
	*testing.T
	db    *database[int]
	sink  *Sink[int]
	blobs storage.Blobs
	// attempt and checkpoint are the last ids that were used.
	attempt, checkpoint int64
}

// twoRecords is a segment size that holds two numbers.
const twoRecords = 12 + 2*(12+8) // The header of the segment, and two records with theirs.

func newJob(t *testing.T, opts ...Option) *job {
	db := newDatabase[int]()
	return &job{T: t, db: db, sink: New(codec.Int(), db.open, opts...), blobs: connectortest.NewStorage()}
}

type attempt struct {
	*job
	ctx       *connectortest.Context
	committer connector.Committer[Committable]
	writer    *Writer[int]
}

// start begins an attempt with one writer. It does not recover.
func (j *job) start() *attempt {
	j.Helper()
	j.attempt++
	a := &attempt{job: j, ctx: &connectortest.Context{
		Ctx: j.Context(), LineageID: testKey.Lineage, OperatorID: testKey.Operator, AttemptNumber: j.attempt,
		Storage: j.blobs, FirstCheckpointID: j.checkpoint + 1,
	}}
	var err error
	a.committer, err = j.sink.NewCommitter(a.ctx)
	j.check(err)
	a.writer, err = j.sink.OpenWriter(a.ctx)
	j.check(err)
	j.Cleanup(func() { j.check(errors.Join(a.writer.Close(), a.committer.Close())) })
	return a
}

func (j *job) check(err error) {
	j.Helper()
	if err != nil {
		j.Fatal(err)
	}
}

// barrier writes the numbers, with themselves as event times, and pre-commits them.
func (a *attempt) barrier(numbers ...int) []Committable {
	a.Helper()
	times := make([]int64, len(numbers))
	for i, n := range numbers {
		times[i] = int64(n)
	}
	a.check(a.writer.Write(numbers, times))
	a.check(a.writer.Flush(a.Context()))
	a.checkpoint++
	committables, err := a.writer.PreCommit(a.checkpoint)
	a.check(err)
	return committables
}

func (a *attempt) commit(committables ...[]Committable) error {
	return a.committer.Commit(a.Context(), slices.Concat(committables...))
}

func (a *attempt) sweep() error { return a.committer.Sweep(a.Context(), func() error { return nil }) }

func (j *job) wantRows(want ...int) {
	j.Helper()
	if got := j.db.read(); !slices.Equal(got, want) {
		j.Errorf("the destination holds %v, want %v", got, want)
	}
}

func (j *job) stored(dir string) (names []string) {
	j.Helper()
	j.check(j.blobs.List(j.Context(), dir, func(name string, _ int64) error {
		names = append(names, name)
		return nil
	}))
	return names
}

func wantFatal(t *testing.T, err error, parts ...string) {
	t.Helper()
	if !errors.Is(err, connector.ErrFatal) {
		t.Fatalf("got %v, want a fatal error", err)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error lacks %q: %v", part, err)
		}
	}
}
