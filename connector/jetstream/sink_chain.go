package jetstream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/newer"
)

// chain is the markers of one key. Each atomic batch expects the sequence of the marker before it, so of two
// processes that continue from the same marker only one succeeds. No batch expects the absence of a marker,
// because that state returns whenever the stream deletes the marker.
type chain struct {
	key     writeahead.Key
	id      string
	intents *intents

	// subject, sequence and marked describe the last marker that this process has read or written.
	subject  string
	sequence int64
	marked   place
	// batch is the id of a partial batch after the marker, or empty. place is marked plus the records of that batch.
	batch string
	place place
	// opening is the sequence of the last opening marker, or 0.
	opening int64
	// end is the stream's next sequence when the markers were read.
	end int64
	// sure is true if this process has published nothing after place.
	sure bool
	// checked is when the marker was last known to be the newest. It is zero after an error.
	checked time.Time
}

// moveTo makes a marker the last one, with nothing after it.
func (c *chain) moveTo(sequence int64, at place) {
	c.sequence = sequence
	c.marked = at
	c.batch = ""
	c.place = at
	c.sure = true
}

// readChain finds the newest marker, and stores an anchor if there is none.
func (p *publisher) readChain(ctx context.Context, c *chain) (err error) {
	c.checked = time.Time{}
	if p.target, err = describeTarget(ctx, p.conn, p.config.subject); err != nil {
		return err
	}
	counted, err := p.countHolds(ctx, c)
	if err != nil {
		return err
	}
	c.sure = c.sure && counted
	subjects := markerSubjects(p.target.Config.Subjects, c.id)
	last, err := p.lastMarker(ctx, subjects)
	if err == nil && last == nil {
		last, err = p.storeAnchor(ctx, subjects[0])
	}
	if err != nil {
		return err
	}
	header, at, err := p.readMarker(last)
	if err != nil {
		return err
	}
	if at == nil {
		if at, err = p.placeOfAnchor(ctx, c, last); err != nil {
			return err
		}
	}
	read := *c // An error leaves the chain as it is.
	read.subject = last.Subject
	read.checked = time.Now()
	read.end = endOf(p.target.StreamInfo)
	read.moveTo(last.Sequence, *at)
	if err := p.readOpening(ctx, &read, c, header, counted); err != nil {
		return err
	}
	*c = read
	return nil
}

// readMarker returns the header of a message on a subject for markers, and its place, which is nil for an anchor.
func (p *publisher) readMarker(m *storedMessage) (header nats.Header, at *place, err error) {
	var v markerValue
	if header, err = nats.DecodeHeadersMsg(m.Header); err == nil && !replacesMarker(m.Subject, header) {
		v, err = decodeMarker(header.Get(markerHeader))
	}
	if err != nil {
		err = fatalf("the message %d of the stream %s has the subject of the sink's markers, but is no readable marker: %w",
			m.Sequence, p.config.stream, newer.OrAdvise(err, "delete it if it is a foreign message"))
	}
	return header, v.Place, err
}

func (p *publisher) lastMarker(ctx context.Context, subjects []string) (last *storedMessage, err error) {
	for _, subject := range subjects {
		m, err := p.conn.message(ctx, messageQuery{LastFor: subject})
		if err != nil {
			return nil, err
		}
		if m != nil && (last == nil || m.Sequence > last.Sequence) {
			last = m
		}
	}
	return last, nil
}

func (p *publisher) storeAnchor(ctx context.Context, subject string) (*storedMessage, error) {
	err := p.conn.request(ctx, func(ctx context.Context, js natsjs.JetStream) error {
		_, err := js.PublishMsg(ctx, markerMessage(p.config.stream, subject, 0, markerValue{}))
		return explainRefusal(err)
	})
	if err != nil {
		return nil, err
	}
	last, err := p.lastMarker(ctx, []string{subject})
	if err == nil && last == nil {
		err = p.conn.explain(errors.New("the stream has deleted the sink's marker at once; raise its limits"))
	}
	return last, err
}

// placeOfAnchor derives the place from the checkpoint storage. It reads that after the anchor, so the result
// covers every batch before the anchor.
func (p *publisher) placeOfAnchor(ctx context.Context, c *chain, anchor *storedMessage) (*place, error) {
	if err := c.intents.load(ctx); err != nil {
		return nil, err
	}
	recorded, err := p.recorded(ctx, c.key)
	if err != nil {
		return nil, err
	}
	var replaced, redated, ownOpen, otherOpen bool
	for name, i := range c.intents.known {
		sameStream := i.Created == p.target.Created.UnixNano()
		if sameStream && i.Base == anchor.Sequence {
			return &i.From, nil // No complete batch has followed the anchor.
		}
		// Maintenance can give the same stream a later creation time. A stream that was created again would
		// have to grow past the marker's sequence and delete it to look the same.
		outlived := p.target.Created.UnixNano() > i.Created && hasTrimmed(p.target.StreamInfo, i.Base)
		redated = redated || outlived
		replaced = replaced || !sameStream && !outlived || i.Base > anchor.Sequence
		ownOpen = ownOpen || i.To > recorded && c.intents.own[name]
		otherOpen = otherOpen || i.To > recorded && !c.intents.own[name]
	}
	if replaced || otherOpen || ownOpen && !c.sure {
		return nil, p.lostMarker(ctx, c, anchor, replaced)
	}
	if redated {
		p.committer.Logger().Warn("the stream reports a later creation time, as it may after maintenance; if it was created again, it lacks the earlier records of the JetStream sink", "stream", p.config.stream)
	}
	at := place{Marker: recorded}
	if c.sure && c.place.Marker >= recorded {
		at = c.place
	}
	if at != (place{}) {
		p.committer.Logger().Info("the stream has deleted the marker of the JetStream sink, by its limits or a purge; the sink continues after the records that it has published",
			"stream", p.config.stream, "checkpoint", at.Marker.Checkpoint())
	}
	return &at, nil
}

func (p *publisher) lostMarker(ctx context.Context, c *chain, anchor *storedMessage, replaced bool) error {
	switch last, err := p.lastMarker(ctx, []string{anchor.Subject}); {
	case err != nil:
		return err
	case last == nil || last.Sequence != anchor.Sequence:
		return errMarkerMoved
	case replaced:
		return fatalf("the stream %s has lost the sink's marker and its published records: it was created again or rolled back, or it is another stream. "+
			"To continue without those records, delete the directory %s and start the job again. To publish them again, also restore an earlier snapshot with -s and --rewind, or start with --fresh",
			p.config.stream, c.intents.location())
	}
	return fatalf("the stream %s has deleted the sink's marker, by its limits or a purge, while a checkpoint was being published, so it is unknown which of its records consumers have received. "+
		"To publish that checkpoint again, which may duplicate its records, delete the directory %s and start the job again. To prevent this, keep messages for longer than the job may be down",
		p.config.stream, c.intents.location())
}

var errMarkerMoved = errors.New("the marker has changed; another process of the job may have published")

// The codes of the server's errors for which the library has no name.
const (
	codeAccountFull    natsjs.ErrorCode = 10002
	codeServerFull     natsjs.ErrorCode = 10023
	codeStoreFailed    natsjs.ErrorCode = 10077
	codeNoTier         natsjs.ErrorCode = 10120
	codeTooManyBatches natsjs.ErrorCode = 10210
	codeBatchTooLarge  natsjs.ErrorCode = 10199
)

func hasCode(err error, code natsjs.ErrorCode) bool {
	answer, ok := errors.AsType[*natsjs.APIError](err)
	return ok && answer.ErrorCode == code
}

// isFull reports whether the server or the account is out of storage. A part of the batch may then be stored.
func isFull(err error) bool { return hasCode(err, codeAccountFull) || hasCode(err, codeServerFull) }

func explainRefusal(err error) error {
	if hasCode(err, codeTooManyBatches) {
		return fmt.Errorf("%w; if this lasts, raise the servers' jetstream.limits.batch, or restart a server that has been out of storage, because it keeps each batch that it has stored in part", err)
	}
	if hasCode(err, codeStoreFailed) {
		return fmt.Errorf("%w; if the stream is full and discards new messages, raise its limits, or purge the subjects of its records, which keeps the sink's marker", err)
	}
	return err
}
