package jetstream

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/weirstream/weir/internal/base/humanize"
)

// A stream without replicas stores a committed batch one message at a time. If its server or account runs out of
// storage on the way, it keeps the first messages and gives no answer. Each batch with records therefore begins with
// an opening marker, on a subject of its own. One that is newer than the last marker belongs to such a partial batch,
// whose records follow it without a gap.
//
// A server that restarts stores the rest of a partial batch, but leaves out each message for which it has no room.
// Every message keeps its position in the batch, so its distance from the opening marker reveals such a gap.

func (c *chain) openingSubject() string { return strings.ReplaceAll(c.subject, c.id, c.id+"-open") }

// partial reports whether the newest batch has no closing marker.
func (c *chain) partial() bool { return c.opening > c.sequence }

// readOpening sets the chain's last opening marker, and moves the place past the records of a partial batch. closing
// is the header of the chain's marker, and before is the chain as this process knew it.
func (p *publisher) readOpening(ctx context.Context, c, before *chain, closing nats.Header) error {
	opening, err := p.conn.message(ctx, messageQuery{LastFor: c.openingSubject()})
	if err != nil {
		return err
	}
	var header nats.Header
	var at *place
	if c.opening = 0; opening != nil {
		c.opening = opening.Sequence
		if header, at, err = p.readMarker(opening); err != nil {
			return err
		}
	}
	batch := header.Get(batchIDHeader)
	switch {
	case at != nil && c.partial():
	case at != nil && batch == closing.Get(batchIDHeader):
		return p.checkNoGap(c.opening, c.sequence, closing)
	case before.sequence == c.sequence:
		return nil
	default:
		return p.checkWasConfirmed(ctx, c, closing)
	}
	stored, err := p.countRecords(ctx, c.opening, batch)
	switch {
	case errors.Is(err, errRecordsDeleted) && before.opening == c.opening && before.sequence == c.sequence && before.end == c.end:
		c.place = before.place // This process has counted them in time.
	case errors.Is(err, errRecordsDeleted):
		return fatalf("the stream %s has stored only a part of a batch, and has deleted messages after it, so it is unknown which of its records consumers have received. "+
			"To publish that batch again, which may duplicate its records, delete the message %d from the stream and start the job again", p.config.stream, c.opening)
	case err != nil:
		return err
	default:
		c.place = *at
		c.place.Records += stored
	}
	return nil
}

// checkWasConfirmed checks a batch whose opening marker is deleted, so that a gap would not show. It is complete if
// the stream has replicas, or if the job has recorded all that it has begun to publish.
func (p *publisher) checkWasConfirmed(ctx context.Context, c *chain, closing nats.Header) error {
	if position := closing.Get(batchSequenceHeader); position == "" || position == "1" || p.target.Config.Replicas > 1 {
		return nil
	}
	if err := c.intents.load(ctx); err != nil {
		return err
	}
	recorded, err := p.recorded(ctx, c.key)
	if err != nil {
		return err
	}
	for _, i := range c.intents.known {
		if i.To > recorded && i.Base < c.sequence {
			return fatalf("the stream %s has deleted the beginning of the sink's last batch before the job has confirmed it, so it is unknown whether that batch was complete. "+
				"To publish it again, which may duplicate its records, delete the message %d from the stream and start the job again", p.config.stream, c.sequence)
		}
	}
	return nil
}

var errRecordsDeleted = errors.New("the end of the partial batch is deleted")

// checkNoGap checks that a batch is complete up to its message with this sequence and header.
func (p *publisher) checkNoGap(opening, sequence int64, header nats.Header) error {
	position, _ := strconv.ParseInt(header.Get(batchSequenceHeader), 10, 64)
	missing := position - (sequence - opening + 1)
	if missing <= 0 {
		return nil
	}
	return fatalf("the stream %s lacks %s of an atomic batch, because its server was restarted without free storage. Free some storage. "+
		"Then delete the messages %d to %d from the stream and start the job again, which publishes that batch again; consumers may have received some of its records already. "+
		"A stream with three replicas prevents this", p.config.stream, humanize.Count(missing, "record"), opening, sequence)
}

// countRecords returns how many records of a batch follow its opening marker.
func (p *publisher) countRecords(ctx context.Context, opening int64, batch string) (int64, error) {
	info, err := p.conn.streamInfo(ctx)
	if err != nil {
		return 0, err
	}
	// The batch has the sequence last, and no message from beyond on. beyond itself may be deleted.
	last, beyond, deleted := opening, endOf(info), false
	var lastHeader nats.Header
	for beyond-last > 1 {
		middle := last + (beyond-last)/2
		m, err := p.conn.message(ctx, messageQuery{Sequence: middle, NextFor: allSubjects})
		if err != nil {
			return 0, err
		}
		var header nats.Header
		if m != nil {
			header, _ = nats.DecodeHeadersMsg(m.Header) // The message of another publisher need not have headers.
		}
		if header.Get(batchIDHeader) != batch {
			beyond, deleted = middle, m == nil || m.Sequence > middle
			continue
		}
		if header.Get(markerHeader) != "" { // The batch was completed after its predecessor's marker was read.
			return 0, errMarkerMoved
		}
		last, lastHeader = m.Sequence, header
	}
	if err := p.checkNoGap(opening, last, lastHeader); err != nil {
		return 0, err
	}
	if deleted {
		return 0, errRecordsDeleted
	}
	return last - opening, nil
}
