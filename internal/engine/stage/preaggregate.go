package stage

import (
	"fmt"
	"math"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/window"
)

// The writer of an AggregatingEdge adds the records of one key and window slice to a partial aggregate,
// and sends that instead of the records.
//
//   - It sends all partial aggregates at each flush, and thus before each watermark and barrier.
//   - It aggregates a record only if no window of the record can have fired at the consumer. The
//     consumer's watermark is at most the writer's last watermark or a restored watermark, except
//     after an idle status; see rejoin.go. All other records travel unchanged.
//   - It keeps the order of the records of a key and slice, and begins new partial aggregates if a sum
//     overflows. The consumer's sum therefore overflows only if it would also do so without the writer.
//   - It works in rounds. After a round that was not worth its cost, it pauses.
const (
	roundRecords = 1 << 18
	// A pause is counted in records, and grows with each round that fails. A writer begins with a pause,
	// in which the consumers measure their pace.
	minPause, maxPause = 1 << 12, 1 << 22
	// minRepeats is the average number of records from which a partial aggregate is cheaper than they are.
	// A flat accumulator must also be allocated.
	minRepeats, minFlatRepeats = 4, 16
	// A function that takes slowAdd per record in slowSteps successive steps belongs to the consumer,
	// which may have more subtasks.
	slowAdd, slowSteps = 2 * time.Microsecond, 8
)

// Partial is the aggregate of some records of one key and slice. Its event time is their latest.
type Partial[Acc any] struct {
	Acc     Acc
	Records int64
}

func (*Partial[Acc]) partial() {}

func (*KeyedRows[K, T]) holdsPartials() bool {
	_, ok := any((*T)(nil)).(interface{ partial() })
	return ok
}

// HoldsPartials reports whether a batch holds partial aggregates instead of records.
func HoldsPartials(b Batch) bool {
	keyed, ok := b.(interface{ holdsPartials() bool })
	return ok && keyed.holdsPartials()
}

// PartialInput is the receiver at the end of an AggregatingEdge.
type PartialInput interface {
	// Partials returns the KeyedReceiver of the partial aggregates.
	Partials() any
}

// AggregatingEdge is a HashEdge to an aggregate of tumbling or sliding event-time windows whose result
// does not depend on the order of the records. Acc is pointer-free or a []byte.
type AggregatingEdge[K comparable, T, Acc any] struct {
	HashEdge[K, T]
	Windows    window.Assigner
	Aggregator interface {
		Init(*Acc)
		Add(*Acc, T) error
	}
}

func (AggregatingEdge[K, T, Acc]) partials() batchSource { return HashEdge[K, Partial[Acc]]{} }

// NewWriter implements EdgeFactory.
func (e AggregatingEdge[K, T, Acc]) NewWriter(_ graph.Partition, targets []Channel, _, maxParallelism int) (Writer, error) {
	records, err := e.newWriter(targets, maxParallelism)
	if err != nil {
		return nil, err
	}
	partials, err := HashEdge[K, Partial[Acc]]{}.newWriter(targets, maxParallelism)
	w := &aggregatingWriter[K, T, Acc]{hashWriter: records, edge: e, partials: partials}
	w.table = partialTable[K, Acc]{windows: e.Windows, init: e.Aggregator.Init, flat: hasPointers[Acc](), fired: math.MinInt64}
	w.round = round{pause: minPause, nextPause: minPause}
	return w, err
}

type aggregatingWriter[K comparable, T, Acc any] struct {
	*hashWriter[K, T]
	edge     AggregatingEdge[K, T, Acc]
	partials *hashWriter[K, Partial[Acc]]
	table    partialTable[K, Acc]
	round    round
	idleness idleness
	// capacity is the number of partial aggregates at which the table is sent.
	capacity int
	// rows holds the table's row for each record of the current batch, or noRow.
	rows []uint16
	// rest holds the records with noRow.
	rest KeyedRows[K, T]
}

func (w *aggregatingWriter[K, T, Acc]) Receiver() any { return w }

func (w *aggregatingWriter[K, T, Acc]) setConnection(edge Connection) {
	w.consumer.setConnection(edge)
	if w.table.advance(edge.Restored); edge.From.Stepped { // A stepped task must not depend on the clock.
		w.round.pause = math.MaxInt64
	}
}

// Receive implements Receiver.
func (w *aggregatingWriter[K, T, Acc]) Receive(b *Rows[T]) error {
	n := len(b.Vals)
	if w.round.pauses(n) || !w.idleness.rejoined(w.channels) || w.diverts() && !w.passesScreen(b) {
		w.sendPartials()
		return w.hashWriter.Receive(b)
	}
	if err := w.hashKeys(b); err != nil {
		return err
	}
	w.rows = slices.Grow(w.rows[:0], n)[:n]
	var to int
	for from := 0; from < n; from = to {
		if len(w.table.keys) == 0 {
			w.capacity = partialCapacity(w.channels)
		}
		to = min(from+w.table.step(), n)
		if err := w.aggregate(b, from, to); err != nil {
			return err
		}
		if len(w.table.keys) >= w.capacity || w.table.bytes >= maxPartialBytes {
			w.sendPartials()
		}
	}
	w.releaseKeys()
	if w.round.isOver() {
		w.sendPartials()
		w.round.end(w.table.flat, len(w.channels))
	}
	return nil
}

// passesScreen reports whether the consumer would divert no record of b because of a user function.
func (w *aggregatingWriter[K, T, Acc]) passesScreen(b *Rows[T]) bool {
	check := w.node.Failures.Checks[0].(func(*T) error)
	return CallUser(func() error {
		for i := range b.Vals {
			w.key(b.Vals[i])
			if err := check(&b.Vals[i]); err != nil {
				return err
			}
		}
		return nil
	}, false) == nil
}

// aggregate adds the records of b in [from, to) to the table, or sends them on.
func (w *aggregatingWriter[K, T, Acc]) aggregate(b *Rows[T], from, to int) error {
	if skipped := w.table.findRows(w.keys[from:to], w.hashes[from:to], b.Times[from:to], w.rows[from:to]); skipped > 0 {
		w.round.skipped += skipped
		w.sendRest(b, from, to)
	}
	at, began := from, time.Now()
	rows := w.rows[from:to]
	add := func(to int) error { return CallUser(func() error { return w.add(b.Vals[:to], b.Times, &at) }, true) }
	err := add(to)
	for rest := remainder(w.edge.Aggregator, err); rest != nil; rest = remainder(w.edge.Aggregator, err) {
		w.sendPartials()
		rows = w.rows[at:to]
		w.table.findRows(w.keys[at:to], w.hashes[at:to], b.Times[at:to], rows)
		if err = add(at + 1); err != nil {
			break
		}
		p := &w.table.partials[rows[0]]
		rest(unsafe.Pointer(&p.Acc))
		p.Records, at = 0, at+1 // The previous partial aggregate has counted the record.
		err = add(to)
	}
	if err != nil {
		// The screen finds only the records that also fail with an empty accumulator.
		divertible := causedByRecord(err) && !w.passesScreen(&Rows[T]{Vals: b.Vals[at : at+1]})
		return w.fail(b, at, fmt.Errorf("key %s: %w", printable.Value(w.keys[at]), err), divertible)
	}
	w.round.added(to-from, time.Since(began))
	w.table.measure(rows)
	return nil
}

// remainder returns nil unless err is an overflow after which a new partial aggregate can continue.
// agg/overflow.go describes the result.
func remainder(aggregator any, err error) func(acc unsafe.Pointer) {
	if err == nil {
		return nil
	}
	if a, ok := aggregator.(interface {
		Remainder(error) func(unsafe.Pointer)
	}); ok {
		return a.Remainder(err)
	}
	return nil
}

// add adds the records from *at on to their rows, and leaves the last record that it has tried in *at.
//
//go:noinline
func (w *aggregatingWriter[K, T, Acc]) add(vals []T, times []int64, at *int) error {
	for i := uint(*at); i < uint(len(vals)); i++ {
		row := w.rows[i]
		if row == noRow {
			continue
		}
		p, latest := &w.table.partials[row], &w.table.times[row]
		*at, *latest = int(i), max(*latest, times[i])
		p.Records++
		if err := w.edge.Aggregator.Add(&p.Acc, vals[i]); err != nil {
			return err
		}
	}
	return nil
}

func (w *aggregatingWriter[K, T, Acc]) sendRest(b *Rows[T], from, to int) {
	r := &w.rest
	r.Vals, r.Times, r.Keys, r.Hashes = r.Vals[:0], r.Times[:0], r.Keys[:0], r.Hashes[:0]
	for i := from; i < to; i++ {
		if w.rows[i] == noRow {
			r.Vals, r.Times = append(r.Vals, b.Vals[i]), append(r.Times, b.Times[i])
			r.Keys, r.Hashes = append(r.Keys, w.keys[i]), append(r.Hashes, w.hashes[i])
		}
	}
	w.route(&r.Rows, r.Keys, r.Hashes)
	clear(r.Vals)
	clear(r.Keys)
}

func (w *aggregatingWriter[K, T, Acc]) sendPartials() {
	t := &w.table
	if len(t.keys) == 0 {
		return
	}
	var most int64
	for i := range t.partials {
		most = max(most, t.partials[i].Records)
	}
	w.round.partials += len(t.keys)
	w.round.hottest += int(most) - 1
	w.hashWriter.Flush()
	w.partials.route(&Rows[Partial[Acc]]{Vals: t.partials, Times: t.times}, t.keys, t.hashes)
	w.partials.Flush()
	t.reset()
}

func (w *aggregatingWriter[K, T, Acc]) Flush() {
	w.hashWriter.Flush()
	w.sendPartials()
}

func (w *aggregatingWriter[K, T, Acc]) Control(e Element) {
	w.Flush()
	switch e.Kind {
	case Watermark:
		w.table.advance(e.Time)
	case Idle:
		w.idleness.sent++
	}
	w.control(e)
}

// partialCapacity returns the number of partial aggregates that a writer may hold back. A barrier waits
// for them, so it follows the pace of the consumers.
func partialCapacity(targets []Channel) (n int) {
	for _, ch := range targets {
		n += min(ch.BatchLimit(), maxPartials)
	}
	return min(n, maxPartials)
}

// round measures whether aggregation is worth its cost.
type round struct {
	// pause is the number of records that travel unchanged before the round begins.
	pause, nextPause int64
	// Of the records, skipped have traveled unchanged.
	records, skipped int
	// slow is the number of successive steps that have exceeded slowAdd.
	slow int
	// partials counts the partial aggregates that were sent. hottest counts the records that the
	// largest of each flush has saved.
	partials, hottest int
}

// pauses reports whether the next n records are part of the pause.
func (r *round) pauses(n int) bool {
	if r.pause <= 0 {
		return false
	}
	r.pause -= int64(n)
	return true
}

func (r *round) added(n int, took time.Duration) {
	if r.records += n; took > time.Duration(n)*slowAdd {
		r.slow++
	} else {
		r.slow = 0
	}
}

// isOver reports whether the round has enough records for a decision.
func (r *round) isOver() bool {
	return r.records >= roundRecords || r.partials >= maxPartials || r.slow >= slowSteps
}

// end begins the next round, after a pause if this round has failed.
func (r *round) end(flat bool, targets int) {
	repeats := minRepeats
	if flat {
		repeats = minFlatRepeats
	}
	saves := r.partials*repeats+r.skipped < r.records
	// A key with half of the records, or with the share of two consumers, would be the bottleneck.
	hot := r.hottest*max(targets, 4) >= 2*r.records
	if (saves || hot) && r.slow < slowSteps {
		*r = round{nextPause: minPause}
	} else {
		*r = round{pause: r.nextPause, nextPause: min(16*r.nextPause, maxPause)}
	}
}
