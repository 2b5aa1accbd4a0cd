package stage

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
)

// The writer of an AggregatingEdge adds the records of one key and window slice to a partial aggregate,
// and sends that instead of the records.
//
//   - It sends all partial aggregates at each flush, and thus before each watermark and barrier.
//   - It aggregates a record only if no window of the record can have fired at the consumer. The
//     consumer's watermark is at most the writer's last watermark or a restored watermark, except
//     after an idle status; see time_rejoin.go. All other records travel unchanged.
//   - It keeps the order of the records of a key and slice, and begins new partial aggregates if a sum
//     overflows. The consumer's sum therefore overflows only if it would also do so without the writer.
//   - It works in rounds. After a round that was not worth its cost, it pauses.
const (
	roundRecords = 1 << 18
	// A pause is counted in records, and grows with each round that fails. A writer begins with a pause,
	// in which the consumers measure their pace.
	minPause = 1 << 12
	maxPause = 1 << 22
	// pauseGrowth is high, because the failed rounds of a short run whose keys do not repeat add up. With a factor
	// of 4, they took 3% of such a run.
	pauseGrowth = 16
	// minRepeats is the average number of records from which a partial aggregate is cheaper than they are.
	// A flat accumulator must also be allocated.
	minRepeats     = 4
	minFlatRepeats = 16
	// A function that takes slowAdd per record in slowSteps successive steps belongs to the consumer,
	// which may have more subtasks.
	slowAdd   = 2 * time.Microsecond
	slowSteps = 8
)

// Partial is the aggregate of some records of one key and slice. Its event time is their latest.
type Partial[Acc any] struct {
	Acc     Acc
	Records int64
}

// partialFields locates the fields of a Partial.
type partialFields struct{ acc, records erased.Field }

// partialLayout returns the layout of batches whose records are of a type Partial.
func partialLayout(keys, records *erased.Type) *Layout {
	l := keyedLayout(keys, records)
	l.Partials = true
	l.partial = partialFields{erased.FieldNamed(records.Reflect, "Acc"), erased.FieldNamed(records.Reflect, "Records")}
	return l
}

// PartialAcc returns the field Acc of a row. The batch must hold partial aggregates.
func (b *Rows) PartialAcc(i int) erased.Ref { return b.Layout.partial.acc.In(b.Val(i)) }

// PartialRecords is PartialAcc for the field Records.
func (b *Rows) PartialRecords(i int) *int64 {
	return erased.As[int64](b.Layout.partial.records.In(b.Val(i)))
}

// HoldsPartials reports whether a batch holds partial aggregates instead of records.
func HoldsPartials(b Batch) bool {
	rows, ok := b.(*Rows)
	return ok && rows.Layout.Partials
}

// AggregatingEdge is a HashEdge to an aggregate of tumbling or sliding event-time windows whose result
// does not depend on the order of the records.
type AggregatingEdge struct {
	*HashEdge
	partials *HashEdge
	windows  windowkind.Assigner
	// aggregator is the agg.Aggregator, for its optional methods.
	aggregator any
	init       func(acc erased.Ref)
	findRows   func(t *partialTable, keys erased.Slice, hashes []uint32, times []int64, rows []uint16) (skipped int)
	// add adds the records in [w.at, to) to their rows, and leaves the last record that it has tried in w.at.
	add func(w *aggregatingWriter, b *Rows, to int) error
}

// NewAggregatingEdge returns an edge in place of e, which has the types K and T. Acc is pointer-free or a []byte.
//
//go:noinline
func NewAggregatingEdge[K comparable, T, Acc, Out any](e *HashEdge, windows windowkind.Assigner, a agg.Aggregator[T, Acc, Out]) *AggregatingEdge {
	partials := &HashEdge{layout: partialLayout(e.layout.Keys, erased.Of[Partial[Acc]]()), scatter: scatter[K, Partial[Acc]]}
	return &AggregatingEdge{
		HashEdge: e, partials: partials, windows: windows, aggregator: a, findRows: findRows[K],
		init: func(acc erased.Ref) { a.Init(erased.As[Acc](acc)) },
		add: func(w *aggregatingWriter, b *Rows, to int) error {
			vals := Vals[T](b)[:to]
			partials := erased.Values[Partial[Acc]](w.table.rows.Vals)
			for i := uint(w.at); i < uint(len(vals)); i++ {
				row := w.rows[i]
				if row == noRow {
					continue
				}
				p, latest := &partials[row], &w.table.rows.Times[row]
				w.at = int(i)
				*latest = max(*latest, b.Times[i])
				p.Records++
				if err := a.Add(&p.Acc, vals[i]); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// NewFlatAggregatingEdge is NewAggregatingEdge for an aggregator without types. Its accumulator is a []byte that begins empty.
//
//go:noinline
func NewFlatAggregatingEdge[K comparable](e *HashEdge, windows windowkind.Assigner, add func(acc, record erased.Ref) error) *AggregatingEdge {
	partials := &HashEdge{layout: partialLayout(e.layout.Keys, erased.Of[Partial[[]byte]]()), scatter: scatter[K, Partial[[]byte]]}
	return &AggregatingEdge{HashEdge: e, partials: partials, windows: windows, findRows: findRows[K], init: acccodec.Reset, add: addingUntyped(add)}
}

// addingUntyped returns an AggregatingEdge.add.
//
//go:noinline
func addingUntyped(add func(acc, record erased.Ref) error) func(*aggregatingWriter, *Rows, int) error {
	return func(w *aggregatingWriter, b *Rows, to int) error {
		partials := &w.table.rows
		for i := w.at; i < to; i++ {
			if w.rows[i] == noRow {
				continue
			}
			row := int(w.rows[i])
			w.at = i
			partials.Times[row] = max(partials.Times[row], b.Times[i])
			*partials.PartialRecords(row)++
			if err := add(partials.PartialAcc(row), b.Val(i)); err != nil {
				return err
			}
		}
		return nil
	}
}

// NewWriter implements EdgeFactory.
func (e *AggregatingEdge) NewWriter(_ graph.Partition, targets []Channel, _, maxParallelism int) (Writer, error) {
	w := &aggregatingWriter{
		hashWriter: e.newWriter(targets, maxParallelism), partials: e.partials.newWriter(targets, maxParallelism), aggregating: e,
		rest: Rows{Layout: e.layout}, round: round{pause: minPause, nextPause: minPause},
	}
	layout := e.partials.layout
	w.table = partialTable{
		windows: e.windows, init: e.init, flat: layout.Records.Pointers, fired: math.MinInt64, rows: Rows{Layout: layout}, zero: layout.Records.New(),
	}
	return w, e.err
}

type aggregatingWriter struct {
	*hashWriter
	aggregating *AggregatingEdge
	partials    *hashWriter
	table       partialTable
	round       round
	idleness    idleness
	// capacity is the number of partial aggregates at which the table is sent.
	capacity int
	// rows holds the table's row for each record of the current batch, or noRow.
	rows []uint16
	// at is the record that is being added.
	at int
	// rest holds the records with noRow.
	rest Rows
	_    Padding
}

func (w *aggregatingWriter) Receiver() *Receiver {
	return &Receiver{Receive: w.receive, connected: w.setConnection}
}

func (w *aggregatingWriter) setConnection(edge Connection) {
	w.consumer.setConnection(edge)
	w.table.advance(edge.Restored)
	if edge.From.Stepped { // A stepped task must not depend on the clock.
		w.round.pause = math.MaxInt64
	}
}

func (w *aggregatingWriter) receive(b *Rows) error {
	n := b.Len()
	if !w.mayAggregate(b) {
		w.sendPartials() // They hold earlier records, which b must not overtake.
		return w.hashWriter.receive(b)
	}
	if err := w.hashKeys(b); err != nil {
		return err
	}
	w.rows = slices.Grow(w.rows[:0], n)[:n]
	var to int
	for from := 0; from < n; from = to {
		if w.table.rows.Len() == 0 {
			w.capacity = partialCapacity(w.channels)
		}
		to = min(from+w.table.step(), n)
		if err := w.aggregate(b, from, to); err != nil {
			return err
		}
		if w.table.rows.Len() >= w.capacity || w.table.bytes >= maxPartialBytes {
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

// mayAggregate reports whether the records of b may join partial aggregates. It counts b towards a pause.
func (w *aggregatingWriter) mayAggregate(b *Rows) bool {
	if w.round.pauses(b.Len()) {
		return false
	}
	// A consumer that does not count the writer's watermark may have fired any window.
	if !w.idleness.rejoined(w.channels) {
		return false
	}
	if w.node != nil && w.mayHaveRequest(b) {
		return false
	}
	// The consumer can divert only a record that it receives unchanged.
	return !w.diverts() || w.passesScreen(b)
}

// mayHaveRequest reports whether a record of b asks the consumer to forget its key. If the function that tells so fails,
// the consumer reports that.
func (w *aggregatingWriter) mayHaveRequest(b *Rows) (found bool) {
	isRequest := w.node.Forgets[0]
	if isRequest == nil {
		return false
	}
	err := CallUser(func() error {
		for i := 0; i < b.Len() && !found; i++ {
			found = isRequest(b.Val(i))
		}
		return nil
	}, false)
	return found || err != nil
}

// passesScreen reports whether the consumer would divert no record of b because of a user function.
func (w *aggregatingWriter) passesScreen(b *Rows) bool {
	check := w.node.Failures.Checks[0].Run
	zero := w.edge.layout.Keys.New()
	return CallUser(func() error {
		for i := range b.Len() {
			w.edge.confirmZero(zero, b.Val(i)) // This calls the key function.
			if err := check(b.Val(i)); err != nil {
				return err
			}
		}
		return nil
	}, false) == nil
}

// findRows fills w.rows for the records in [from, to).
func (w *aggregatingWriter) findRows(b *Rows, from, to int) (skipped int) {
	return w.aggregating.findRows(&w.table, w.edge.layout.Keys.Sub(w.keys, from, to), w.hashes[from:to], b.Times[from:to], w.rows[from:to])
}

// aggregate adds the records of b in [from, to) to the table, or sends them on.
func (w *aggregatingWriter) aggregate(b *Rows, from, to int) error {
	if skipped := w.findRows(b, from, to); skipped > 0 {
		w.round.skipped += skipped
		w.sendRest(b, from, to)
	}
	w.at = from
	began := time.Now()
	rows := w.rows[from:to]
	add := func(to int) error { return CallUser(func() error { return w.aggregating.add(w, b, to) }, true) }
	err := add(to)
	// A partial sum begins at zero, so it can overflow although the sum of the window does not. The writer then sends
	// all partial aggregates, and adds the failed record to an empty one. If that fails too, the record is at fault.
	for rest := remainder(w.aggregating.aggregator, err); rest != nil; rest = remainder(w.aggregating.aggregator, err) {
		w.sendPartials()
		rows = w.rows[w.at:to]
		w.findRows(b, w.at, to)
		if err = add(w.at + 1); err != nil {
			break
		}
		// The parts of an accumulator that precede the failed sum have been sent with the record, and must not hold it
		// twice.
		rest(w.table.rows.PartialAcc(int(rows[0])))
		*w.table.rows.PartialRecords(int(rows[0])) = 0 // The previous partial aggregate has counted the record.
		w.at++
		err = add(to)
	}
	if err != nil {
		// The screen finds only the records that also fail with an empty accumulator.
		divertible := causedByRecord(err) && !w.passesScreen(b.part(w.at, w.at+1))
		return w.fail(b, w.at, w.withKey(w.at, err), divertible)
	}
	w.round.added(to-from, time.Since(began))
	w.table.measure(rows)
	return nil
}

// remainder returns nil unless err is an overflow after which a new partial aggregate can continue.
// agg/overflow.go describes the result.
func remainder(aggregator any, err error) func(acc erased.Ref) {
	if err == nil {
		return nil
	}
	if a, ok := aggregator.(interface {
		Remainder(error) func(erased.Ref)
	}); ok {
		return a.Remainder(err)
	}
	return nil
}

func (w *aggregatingWriter) sendRest(b *Rows, from, to int) {
	r, keys := &w.rest, w.edge.layout.Keys
	for i := from; i < to; i++ {
		if w.rows[i] == noRow {
			r.add(b, i, 1)
			keys.Append(&r.Keys, keys.At(w.keys, i))
			r.Hashes = append(r.Hashes, w.hashes[i])
		}
	}
	w.route(r, r.Keys, r.Hashes)
	r.empty()
}

func (w *aggregatingWriter) sendPartials() {
	r := &w.table.rows
	if r.Len() == 0 {
		return
	}
	var most int64
	for i := range r.Len() {
		most = max(most, *r.PartialRecords(i))
	}
	w.round.partials += r.Len()
	w.round.hottest += int(most) - 1
	// Records and partial aggregates have separate open batches. These two flushes keep the order between them.
	w.hashWriter.Flush()
	w.partials.route(r, r.Keys, r.Hashes)
	w.partials.Flush()
	w.table.reset()
}

func (w *aggregatingWriter) Flush() {
	w.hashWriter.Flush()
	w.sendPartials()
}

func (w *aggregatingWriter) Control(e Element) {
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
	r.records += n
	if took > time.Duration(n)*slowAdd {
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
	pays := saves || hot
	if pays && r.slow < slowSteps {
		*r = round{nextPause: minPause}
	} else {
		*r = round{pause: r.nextPause, nextPause: min(pauseGrowth*r.nextPause, maxPause)}
	}
}
