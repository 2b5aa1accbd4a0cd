package jetstream

import (
	"context"
	"errors"
	"fmt"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
)

// Decoder converts a message into any number of records. It calls emit for each record, with a timestamp in
// Unix milliseconds or connector.NoTimestamp; [Message.Millis] returns that of the message. m is valid only
// during the call, but its fields may be retained. The splits call the decoder concurrently.
//
// If the decoder returns an error, the message is undecodable and the records already emitted for it are
// dropped. An error that wraps codec.ErrUnavailable fails the attempt instead.
type Decoder[T any] func(m *Message, emit func(v T, millis int64)) error

// decoder turns the runs of a fetcher into batches. It implements splitreader.SplitReader for one split.
type decoder[T any] struct {
	fetcher *fetcher
	fn      Decoder[T]
	// dataOnly is true for a codec, which cannot tell a delete marker from a record.
	dataOnly bool
	// together is nil unless the codec decodes batches.
	together codec.BatchDecoder[T]
	panics   splitreader.PanicWarning
	message  Message
	data     [][]byte
}

func newDecoder[T any](s *StreamSource[T], f *fetcher) *decoder[T] {
	d := &decoder[T]{fetcher: f, fn: s.fn, dataOnly: s.values != nil}
	d.panics.Log = f.reader.ctx.Logger()
	values := s.values
	if values == nil {
		return d
	}
	if b, ok := values.(codec.ContextBinder[T]); ok {
		values = b.WithContext(f.reader.ctx.Context())
	}
	d.together, _ = values.(codec.BatchDecoder[T])
	d.fn = func(m *Message, emit func(T, int64)) error {
		v, err := values.Decode(m.Data)
		if err == nil {
			emit(v, m.Millis())
		}
		return err
	}
	return d
}

func (d *decoder[T]) HandleSplits(added []Split) error {
	d.fetcher.start(added[0])
	return nil
}

func (d *decoder[T]) Close() error {
	d.fetcher.close()
	return nil
}

func (d *decoder[T]) Fetch(ctx context.Context, into *splitreader.Batch[T]) error {
	r, err := d.fetcher.next(ctx)
	if r == nil {
		return err
	}
	messages := withoutMarkers(r.messages, d.dataOnly)
	if done, err := d.decodeTogether(messages, into); err != nil {
		return err
	} else if !done {
		if err := d.decodeEach(messages, into); err != nil {
			return err
		}
	}
	into.Split = d.fetcher.cursor.id()
	into.End = r.next
	into.Epoch = r.time
	into.Finished = r.last
	into.Position = sequenceBefore
	return nil
}

func (d *decoder[T]) decodeTogether(messages []delivery, into *splitreader.Batch[T]) (done bool, err error) {
	if d.together == nil || len(messages) == 0 {
		return false, nil
	}
	d.data = d.data[:0]
	for _, m := range messages {
		d.data = append(d.data, m.Data)
	}
	defer clear(d.data)
	if done, err = splitreader.DecodeTogether(d.together, into, d.data, &d.panics); done {
		for _, m := range messages {
			into.Times, into.Ends = append(into.Times, m.time/int64(time.Millisecond)), append(into.Ends, m.sequence+1)
		}
	}
	return done, err
}

func (d *decoder[T]) decodeEach(messages []delivery, into *splitreader.Batch[T]) error {
	var end int64
	emit := func(v T, millis int64) { into.Append(v, millis, end) }
	decode := func() (err error) {
		defer badrecord.Recover(&err)
		return d.fn(&d.message, emit)
	}
	for _, m := range messages {
		n := len(into.Vals)
		d.message, end = m.message(), m.sequence+1
		if err := decode(); err != nil {
			into.Vals = into.Vals[:n]
			into.Times = into.Times[:n]
			into.Ends = into.Ends[:n]
			if err := d.fetcher.undecodable(m.message(), err, into.SetAside); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutMarkers removes the markers of sinks in place. If deleteMarkers is true, it also removes the empty messages
// that the server stores when the last message of a subject expires.
func withoutMarkers(messages []delivery, deleteMarkers bool) []delivery {
	kept := messages[:0]
	for _, m := range messages {
		h := m.Header
		if deleteMarkers && len(m.Data) == 0 && h[natsjs.MarkerReasonHeader] != nil {
			continue
		}
		if h[markerHeader] == nil && !replacesMarker(m.Subject, h) {
			kept = append(kept, m)
		}
	}
	return kept
}

func (d delivery) message() Message {
	h := d.Header
	delete(h, batchIDHeader)
	delete(h, batchSequenceHeader)
	delete(h, batchCommitHeader)
	if len(h) == 0 {
		h = nil
	}
	return Message{Subject: d.Subject, Data: d.Data, Header: h, Sequence: uint64(d.sequence), Time: time.Unix(0, d.time).UTC()}
}

func sequenceBefore(end, _ int64) string { return fmt.Sprint("sequence ", end-1) }

func recordName(c *cursor, sequence int64) string {
	return fmt.Sprintf("%s at sequence %d", c.id(), sequence)
}

// undecodable applies the source's policy to a message that cannot be decoded.
func (f *fetcher) undecodable(m Message, cause error, setAside func(connector.BadRecord)) error {
	ctx := f.reader.ctx
	config := f.reader.config
	name := recordName(&f.cursor, int64(m.Sequence))
	switch {
	case errors.Is(cause, codec.ErrUnavailable):
		return fmt.Errorf("jetstream: decode %s: %w", name, cause)
	case errors.Is(cause, badrecord.ErrSkippedType):
		badrecord.SkipType(ctx, name, cause)
		return nil
	case badrecord.SetsAside(ctx.Context(), cause, config.onUndecodable != nil):
		ctx.Count("recordsUndecodable", 1)
		setAside(connector.BadRecord{Data: m.Data, Key: m.Subject, Position: sequenceBefore(int64(m.Sequence)+1, 0), EventTime: m.Millis(), Err: cause})
		return nil
	case badrecord.IsPanic(cause), config.onUndecodable == nil && !config.skipUndecodable:
		return badrecord.WithRemedy(ctx.Context(), fmt.Errorf("cannot decode record %s: %w; to skip such records, use jetstream.SkipUndecodable or jetstream.OnUndecodable", name, printable.Cause(cause)))
	case config.onUndecodable != nil:
		if err := config.onUndecodable(m, cause); err != nil {
			return fmt.Errorf("jetstream: the jetstream.OnUndecodable function failed for %s: %w", name, redact.AboutRecord(err))
		}
	}
	ctx.Count("recordsUndecodable", 1)
	connector.ReportSkipped(ctx, 1, name, cause)
	return nil
}
