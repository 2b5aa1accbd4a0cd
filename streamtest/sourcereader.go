package streamtest

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// logPosition is the only split of a Source. It counts the records and watermarks that were read.
type logPosition struct{ Records, Watermarks int }

// SplitID implements connector.Split.
func (logPosition) SplitID() string { return "records" }

// covers reports whether p is at or after other.
func (p logPosition) covers(other logPosition) bool {
	return p.Records >= other.Records && p.Watermarks >= other.Watermarks
}

// end returns the position after all that the log holds. The caller holds mu.
func (l *sourceLog) end() logPosition { return logPosition{len(l.times), len(l.watermarks)} }

// logSource is the connector of one call of Source.Stream.
type logSource[T any] struct {
	source *Source[T]
	// scripted is true if the watermarks come from the log.
	scripted bool
	// watermark passes the watermark from the reader to the generator. Both run on the goroutine of
	// the source's only subtask.
	watermark int64
}

func (s *logSource[T]) Bounded() bool                        { return false }
func (s *logSource[T]) SplitCodec() codec.Codec[logPosition] { return codec.JSON[logPosition]() }
func (s *logSource[T]) EnumeratorCodec() codec.Codec[[]logPosition] {
	return unassignedCodec{codec.JSON[[]logPosition]()}
}

func (s *logSource[T]) NewEnumerator(ctx connector.EnumeratorContext[logPosition], restored *[]logPosition) (connector.Enumerator[logPosition, []logPosition], error) {
	if restored == nil {
		restored = &[]logPosition{{}}
	}
	return &logEnumerator{ctx: ctx, unassigned: *restored}, nil
}

func (s *logSource[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, logPosition], error) {
	s.watermark = math.MinInt64
	r := &logReader{log: &s.source.log, ctx: ctx}
	if s.scripted {
		r.watermark = &s.watermark
	}
	return recordReader[T]{r, s.source}, nil
}

// logSourceFormat is the format of the enumerator's state. It also identifies a Source in a graph.
var logSourceFormat = codec.Format{ID: "weir.streamtest.source", Version: 1}

// unassignedCodec encodes the state of a logEnumerator.
type unassignedCodec struct{ codec.Codec[[]logPosition] }

func (unassignedCodec) Format() codec.Format { return logSourceFormat }

// logEnumerator assigns the only split to the only reader.
type logEnumerator struct {
	ctx        connector.EnumeratorContext[logPosition]
	unassigned []logPosition
}

func (e *logEnumerator) AddReader(subtask int) error {
	if len(e.unassigned) > 0 {
		if err := e.ctx.Assign(subtask, e.unassigned...); err != nil {
			return err
		}
		e.unassigned = nil
	}
	return e.ctx.NoMoreSplits(subtask)
}

func (e *logEnumerator) AddSplitsBack(splits []logPosition, _ int) error {
	e.unassigned = append(e.unassigned, splits...)
	return nil
}

func (e *logEnumerator) Snapshot(int64) ([]logPosition, error) { return e.unassigned, nil }

func (e *logEnumerator) Start() error                         { return nil }
func (e *logEnumerator) HandleSplitRequest(int, string) error { return nil }
func (e *logEnumerator) HandleSourceEvent(int, any) error     { return nil }
func (e *logEnumerator) CheckpointComplete(int64) error       { return nil }
func (e *logEnumerator) Close() error                         { return nil }

// logReader is the part of a reader that does not depend on the type of the records.
type logReader struct {
	log *sourceLog
	ctx connector.ReaderContext
	// watermark receives the watermarks of the log. It is nil if a strategy generates watermarks.
	watermark *int64
	// attempt is nil unless Start runs the job.
	attempt          *attempt
	assigned, noMore bool
	// position is written with log.mu held.
	position logPosition
	// initial is the number of records that the log held when the reader started.
	initial int
}

func (r *logReader) Start() error {
	r.log.mu.Lock()
	r.log.readers[r], r.initial = true, len(r.log.times)
	r.log.mu.Unlock()
	connector.TrackTail(r.ctx.Context(), logTail{r})
	r.attempt = attemptOf(r.ctx.Context())
	if r.attempt != nil {
		r.attempt.addReader(r)
	}
	return nil
}

func (r *logReader) AddSplits(splits []logPosition) error {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	p, end := splits[0], r.log.end()
	if !end.covers(p) {
		return connector.Fatal(fmt.Errorf("the snapshot is after %d records and %d watermarks, but the source has only %d and %d: restore with the streamtest.Source that fed the earlier run",
			p.Records, p.Watermarks, end.Records, end.Watermarks))
	}
	// Repeat the last watermark, so that event time is the same as without the restart.
	p.Watermarks = max(p.Watermarks-1, 0)
	r.position, r.assigned = p, true
	return nil
}

// next advances the reader by one watermark, or by the records from first up to but excluding end,
// which are at most room. The caller holds log.mu.
func (r *logReader) next(room int) (first, end int, _ connector.Status, _ error) {
	l, p := r.log, &r.position
	if !r.assigned {
		return 0, 0, connector.Nothing, nil
	}
	if r.attempt != nil {
		defer r.attempt.notify()
	}
	first, end = p.Records, min(len(l.times), p.Records+room)
	if p.Watermarks < len(l.watermarks) {
		w := l.watermarks[p.Watermarks]
		if w.after <= first {
			return 0, 0, connector.Nothing, r.emitWatermark(w.millis)
		}
		end = min(end, w.after)
	}
	p.Records = end
	switch {
	case end > first:
		return first, end, connector.More, nil
	case l.ended && r.noMore:
		return 0, 0, connector.End, nil
	}
	return 0, 0, connector.Nothing, nil
}

// emitWatermark passes a watermark to the generator. The poll must then return Nothing, because
// that makes the engine forward the watermark before it polls again.
func (r *logReader) emitWatermark(millis int64) error {
	if r.watermark == nil {
		return connector.Fatal(errors.New("the test called Source.Watermark, but the strategy passed to Source.Stream generates the watermarks: remove one of the two"))
	}
	*r.watermark = millis
	r.position.Watermarks++
	r.ctx.Wake()
	return nil
}

// ReportsBacklog implements connector.BacklogReporter.
func (s *logSource[T]) ReportsBacklog() bool { return true }

// InitialBacklog implements connector.LoadReporter.
func (r *logReader) InitialBacklog() (records int64, ok bool) {
	return int64(max(0, r.initial-r.position.Records)), true
}

// progress returns the position of the reader and the end of its log.
func (r *logReader) progress() (read, end logPosition) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	return r.position, r.log.end()
}

func (r *logReader) Snapshot(int64) ([]logPosition, error) {
	if !r.assigned {
		return nil, nil
	}
	return []logPosition{r.position}, nil
}

func (r *logReader) Close() error {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	delete(r.log.readers, r)
	return nil
}

func (r *logReader) NoMoreSplits() error             { r.noMore = true; return nil }
func (r *logReader) HandleEvent(any) error           { return nil }
func (r *logReader) CheckpointComplete(int64) error  { return nil }
func (r *logReader) PauseSplits(_, _ []string) error { return errors.ErrUnsupported }

// logTail implements connector.Tail.
type logTail struct{ reader *logReader }

func (t logTail) End(context.Context) (any, error) {
	_, end := t.reader.progress()
	return end, nil
}

func (t logTail) Reached(end any) bool {
	read, _ := t.reader.progress()
	return read.covers(end.(logPosition))
}

// recordReader is the reader of a Source.
type recordReader[T any] struct {
	*logReader
	source *Source[T]
}

func (r recordReader[T]) Poll(out *connector.Output[T]) (connector.Status, error) {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	first, end, status, err := r.next(out.Room())
	out.SetSplit(r.position.SplitID())
	out.Vals = append(out.Vals, r.source.records[first:end]...)
	out.Times = append(out.Times, r.log.times[first:end]...)
	return status, err
}
