package stream

import (
	"fmt"
	"math"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// This file holds what the interval join, the temporal join and the latest join share.

// joinNode returns the node of a join.
func joinNode(id, kind string, first, second []graph.Edge) *graph.Node {
	return &graph.Node{ID: id, Kind: kind, Role: graph.Operator, Stateful: true, Keyed: true, Inputs: twoInputs(first, second)}
}

// checkJoinFunction records a build error if the function of a join is nil.
func checkJoinFunction(j *Job, n *graph.Node, isNil bool) {
	if isNil {
		j.failf(n.Site, "operator %q: the join function is nil", n.ID)
	}
}

// sourceShare tells how many of a set of sources have a property.
type sourceShare uint8

const (
	noSource sourceShare = iota
	someSources
	allSources
)

// untimedSources returns the share of the sources upstream of the edges that use watermark.NoEventTime.
func untimedSources(edges []graph.Edge) sourceShare {
	sources := (&graph.Node{Role: graph.Operator, Inputs: edges}).Sources()
	all := len(sources)
	switch len(slices.DeleteFunc(sources, func(s *graph.Node) bool { return s.EventTime == graph.NoEventTime })) {
	case all:
		return noSource
	case 0:
		return allSources
	}
	return someSources
}

// requireJoinEventTime declares a join in event time. It records a build error if one stream takes no
// part in event time: the join would not wait for it, and its results would depend on the order of
// arrival. The graph refuses a join of two such streams.
func requireJoinEventTime(j *Job, n *graph.Node) {
	n.EventTime = graph.UsesEventTime
	if n.Failures.CheckTime == nil { // Windows have a stricter check.
		n.Failures.CheckTime = requireTime(joinNoTimestamp(0), joinNoTimestamp(1))
	}
	if untimedSources(n.Inputs) != someSources {
		return
	}
	for input, name := range joinInputNames {
		edges := slices.DeleteFunc(slices.Clone(n.Inputs), func(e graph.Edge) bool { return e.Second != (input == 1) })
		if untimedSources(edges) == allSources {
			j.failf(n.Site, "operator %q: the %s stream uses watermark.NoEventTime, but this join needs the watermarks of both streams; "+
				"use a strategy such as watermark.Bounded, with Idle if the stream is often quiet, or use stream.LatestJoin", n.ID, name)
		}
	}
}

// joinMillis returns a parameter of a join in milliseconds.
func joinMillis(j *Job, n *graph.Node, what string, d time.Duration) int64 {
	if d%time.Millisecond != 0 {
		j.failf(n.Site, "operator %q: %s %v: it must be a whole number of milliseconds", n.ID, what, d)
	}
	return d.Milliseconds()
}

// joinShift returns t + d, limited to the range of int64.
func joinShift(t, d int64) int64 {
	sum := t + d
	switch {
	case d > 0 && sum < t:
		return math.MaxInt64
	case d < 0 && sum > t:
		return math.MinInt64
	}
	return sum
}

// joinFlag returns a bool as the note of a record in a timeline.
func joinFlag(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// joinOp is the part that the operators of the joins embed.
type joinOp[K comparable, Out any] struct {
	operator.Keyed[K]
	operator.Outputs[Out]
}

// schedule moves the current key's one timer in a domain to at, unless the timer is earlier.
func (o *joinOp[K, Out]) schedule(domain entry.Domain, at int64) {
	next, set := o.NextTimer(domain)
	if set && next <= at {
		return
	}
	if set {
		o.Cursor.Timers.Delete(domain, next)
	}
	o.SetTimer(domain, at)
}

// emitJoined emits the result of join with the event time at. A failure of join names or diverts the
// record of, which holds a and b.
func emitJoined[K comparable, A, B, Out any](o *joinOp[K, Out], of stage.Stored, join func(*A, *B) Out, a *A, b *B, at int64) error {
	return o.Context.TryStored(of, func() error {
		o.Main.Emit(join(a, b), at)
		return nil
	})
}

// joinReceiver passes the records of one input to add.
type joinReceiver[K comparable, T, Out any] struct {
	op *joinOp[K, Out]
	// add must not keep or change *v, which belongs to the batch.
	add func(v *T, ts int64) error
}

// ReceiveKeyed implements stage.KeyedReceiver.
func (in joinReceiver[K, T, Out]) ReceiveKeyed(b *stage.KeyedRows[K, T]) error {
	o := in.op
	if err := o.BeginBatch(b.Keys, b.Hashes, b.Times); err != nil {
		return err
	}
	for i := range b.Vals {
		o.Tick(i)
		o.Seek(i)
		if err := in.add(&b.Vals[i], b.Times[i]); err != nil {
			return o.FailKey(err)
		}
	}
	o.EndBatch()
	return o.Main.Err()
}

// joinInputNames names the inputs in messages.
var joinInputNames = [2]string{"first", "second"}

// joinNoTimestamp returns the error for a record of an input that has no event time.
func joinNoTimestamp(input int) error {
	return fmt.Errorf("%s stream: %w %s", joinInputNames[input], window.ErrNoTimestamp, noTimestampRemedy)
}

// joinLate reports the late records of one input of a join.
type joinLate struct {
	input   int
	context *stage.Context
	// key returns the current key.
	key func() string
	// side is the *stage.Emitter of the side output, or nil if there is none.
	side operator.Side
	// drops is nil if late records go to a side output with a consumer.
	drops *health.Drops
}

func newJoinLate(c *stage.Context, input int, side operator.Side, key func() string) joinLate {
	l := joinLate{input: input, context: c, key: key, side: side}
	if s, ok := side.(interface{ Connected() bool }); !ok || !s.Connected() {
		l.drops = health.DropsOf(c.Context, health.Late)
	}
	return l
}

// count counts a late record, and logs it if it is dropped.
func (l *joinLate) count(ts, watermark int64) {
	l.context.Metrics.Late.Add(1)
	if l.drops.NeedsExample() {
		l.drops.SetExample(describeRecord(l.key(), ts), fmt.Sprintf("it arrived on the %s stream after the watermark %s; "+
			"raise the bound of the watermark strategy, or keep such records with stream.%s and stream.SideOutput",
			joinInputNames[l.input], humanize.EventTime(watermark), lateInputOptions[l.input]))
	}
	l.drops.Add(1)
}

// joinReject handles a record that is late or has no event time.
func joinReject[T any](l *joinLate, v *T, ts, watermark int64) error {
	if ts == connector.NoTimestamp {
		return joinNoTimestamp(l.input)
	}
	if l.count(ts, watermark); l.side != nil {
		l.side.(*stage.Emitter[T]).Emit(*v, ts)
	}
	return nil
}

// joinCopies makes the copies to which the pointers of an outer join refer. The user may keep such
// a pointer, so its target is never used again. Copies are allocated in blocks.
type joinCopies[T any] struct{ free []T }

// joinCopyBytes bounds the block that one kept pointer keeps alive, unless a record is larger.
const joinCopyBytes = 2 << 10

// of returns a pointer to a copy of *v, or nil if v is nil.
func (c *joinCopies[T]) of(v *T) *T {
	if v == nil {
		return nil
	}
	if len(c.free) == 0 {
		c.free = make([]T, min(16, max(1, joinCopyBytes/(unsafe.Sizeof(*v)+1))))
	}
	p := &c.free[0]
	*p, c.free = *v, c.free[1:]
	return p
}

// joinFunction is the user's function in the form that all kinds of join call. Each subtask makes
// its own. The function neither keeps nor changes its arguments, and nil is a missing partner.
type joinFunction[A, B, Out any] func() func(*A, *B) Out

func innerJoinFunction[A, B, Out any](join func(A, B) Out) joinFunction[A, B, Out] {
	if join == nil {
		return nil
	}
	return func() func(*A, *B) Out {
		return func(a *A, b *B) Out { return join(*a, *b) }
	}
}

func leftJoinFunction[A, B, Out any](join func(A, *B) Out) joinFunction[A, B, Out] {
	if join == nil {
		return nil
	}
	return func() func(*A, *B) Out {
		var second joinCopies[B]
		return func(a *A, b *B) Out { return join(*a, second.of(b)) }
	}
}

func rightJoinFunction[A, B, Out any](join func(*A, B) Out) joinFunction[A, B, Out] {
	if join == nil {
		return nil
	}
	return func() func(*A, *B) Out {
		var first joinCopies[A]
		return func(a *A, b *B) Out { return join(first.of(a), *b) }
	}
}

func fullJoinFunction[A, B, Out any](join func(*A, *B) Out) joinFunction[A, B, Out] {
	if join == nil {
		return nil
	}
	return func() func(*A, *B) Out {
		var first joinCopies[A]
		var second joinCopies[B]
		return func(a *A, b *B) Out { return join(first.of(a), second.of(b)) }
	}
}
