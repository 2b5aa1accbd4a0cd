package jetstream

import (
	"context"
	"strings"

	"github.com/nats-io/nats.go"
)

// A stream without replicas stores a committed batch one message at a time. If its server or account runs out of
// storage on the way, it keeps the first messages and gives no answer. Each batch with records therefore begins with
// an opening marker, on a subject of its own. One that is newer than the last marker belongs to such a partial batch,
// whose records follow it without a gap.

func (c *chain) openingSubject() string { return strings.ReplaceAll(c.subject, c.id, c.id+"-open") }

// readOpening sets the chain's last opening marker, and moves the place past the records of a partial batch.
func (p *publisher) readOpening(ctx context.Context, c *chain) error {
	opening, err := p.conn.message(ctx, messageQuery{LastFor: c.openingSubject()})
	if c.opening = 0; err != nil || opening == nil {
		return err
	}
	if c.opening = opening.Sequence; c.opening < c.sequence {
		return nil
	}
	header, at, err := p.readMarker(opening)
	if err != nil || at == nil {
		return err
	}
	stored, err := p.countRecords(ctx, opening.Sequence, header.Get(batchIDHeader))
	if err != nil {
		return err
	}
	at.Records += stored
	c.place = *at
	return nil
}

// countRecords returns how many records of a batch follow its opening marker.
func (p *publisher) countRecords(ctx context.Context, opening int64, batch string) (int64, error) {
	info, err := p.conn.streamInfo(ctx)
	if err != nil {
		return 0, err
	}
	// The batch has the sequence last, and no message from beyond on. beyond itself may be deleted.
	last, beyond, deleted := opening, endOf(info), false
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
		switch {
		case header.Get(batchIDHeader) != batch:
			beyond, deleted = middle, m == nil || m.Sequence > middle
		case header.Get(markerHeader) != "": // The batch was completed after its predecessor's marker was read.
			return 0, errMarkerMoved
		default:
			last = m.Sequence
		}
	}
	if deleted {
		return 0, fatalf("the stream %s has stored only a part of a batch, and has deleted messages after it, so it is unknown which of its records consumers have received. "+
			"To publish that batch again, which may duplicate its records, delete the message %d from the stream and start the job again", p.config.stream, opening)
	}
	return last - opening, nil
}
