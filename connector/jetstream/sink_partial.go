package jetstream

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/base/humanize"
)

// A stream without replicas stores a committed batch one message at a time. If its server or account runs out of
// storage on the way, it keeps the first messages and gives no answer. Each batch with records therefore begins with
// an opening marker, on a subject of its own. One that is newer than the last marker belongs to such a partial batch,
// whose records follow it without a gap.
//
// A server that restarts stores the rest of a partial batch, but leaves out each message for which it has no room.
// Every message keeps its position in the batch, so its distance from the opening marker reveals such a gap.
// NATS 2.12 leaves these gaps without a restart, and confirms the batch if it has room for the closing marker.

func (c *chain) openingSubject() string { return strings.ReplaceAll(c.subject, c.id, c.id+"-open") }

// partial reports whether the newest batch has no closing marker.
func (c *chain) partial() bool { return c.batch != "" }

// countHolds reports whether a partial batch, if there is one, has no more records than the chain has counted. A batch
// cannot grow once a message from elsewhere follows it.
func (p *publisher) countHolds(ctx context.Context, c *chain) (bool, error) {
	if !c.partial() || c.end == endOf(p.target.StreamInfo) {
		return true, nil
	}
	next, err := p.conn.message(ctx, messageQuery{Sequence: c.end, NextFor: allSubjects})
	if next == nil || next.Sequence != c.end {
		return false, err
	}
	header, _ := nats.DecodeHeadersMsg(next.Header) // The message of another publisher need not have headers.
	return header.Get(batchIDHeader) != c.batch, nil
}

// readOpening sets the chain's last opening marker, and moves the place past the records of a partial batch. closing
// is the header of the chain's marker. before is the chain as this process knew it, and counted its countHolds.
func (p *publisher) readOpening(ctx context.Context, c, before *chain, closing nats.Header, counted bool) error {
	opening, err := p.conn.message(ctx, messageQuery{LastFor: c.openingSubject()})
	if err != nil {
		return err
	}
	var header nats.Header
	var at *place
	c.opening = 0
	if opening != nil {
		c.opening = opening.Sequence
		if header, at, err = p.readMarker(opening); err != nil {
			return err
		}
	}
	batch, sameMarker := header.Get(batchIDHeader), before.sequence == c.sequence
	closed := at != nil && batch == closing.Get(batchIDHeader)
	if closed {
		if err := p.checkNoGap(c, c.sequence, closing); err != nil {
			return err
		}
	}
	switch {
	case at != nil && c.opening > c.sequence:
	case sameMarker && before.sure: // The opening marker of a partial batch may be deleted.
		c.batch, c.place = before.batch, before.place
		return nil
	case sameMarker && before.partial():
		return p.lostOpening(c)
	case closed:
		return p.checkDeletions(ctx, c, 0, true)
	default:
		return p.checkDeletions(ctx, c, batchPosition(closing), sameMarker)
	}
	c.batch = batch
	stored, err := p.countRecords(ctx, c)
	switch {
	case errors.Is(err, errRecordsDeleted) && before.batch == batch && counted:
		c.place = before.place // This process has counted them in time.
	case errors.Is(err, errRecordsDeleted):
		return fatalf("the stream %s has stored only a part of a batch, and has deleted messages after it, so it is unknown which of its records consumers have received. %s",
			p.config.stream, p.batchAgain(c, fmt.Sprint("message ", c.opening)))
	case err != nil:
		return err
	default:
		c.place = *at
		c.place.Records += stored
	}
	return nil
}

// checkDeletions checks for deleted opening markers, which hide a gap in the marker's batch and a later partial
// batch. Neither can exist once the job has recorded all that it has begun to publish. With replicas before and after
// the publishing, they need a removal of the replicas in between, so the sink only warns.
//
// length is the number of messages in the marker's batch if its opening marker is deleted, and otherwise at most 1.
// complete is true if that batch is known to have no gap.
func (p *publisher) checkDeletions(ctx context.Context, c *chain, length int64, complete bool) error {
	if err := c.intents.load(ctx); err != nil {
		return err
	}
	recorded, err := p.recorded(ctx, c.key)
	if err != nil {
		return err
	}
	info, err := p.conn.streamInfo(ctx)
	if err != nil {
		return err
	}
	var announced, continued bool // An open intent may cover the marker's batch, or a later batch.
	replicated := info.Config.Replicas > 1
	for _, i := range c.intents.known {
		announced = announced || i.To > recorded && i.Base < c.sequence
		continued = continued || i.To > max(recorded, c.place.Marker) && endOf(info) > c.sequence+1
		replicated = replicated && (i.Replicated || i.To <= recorded)
	}
	// Limits delete the oldest messages, and so spare a later opening marker. A purge of its subject does not.
	first, log := firstOf(info), p.committer.Logger().With("stream", p.config.stream, "subject", c.openingSubject())
	if continued && int64(info.State.Msgs) < endOf(info)-first { // A limit per subject looks the same.
		log.Warn("the stream has deleted messages while the JetStream sink was publishing; if its opening markers were among them, the sink may publish records again")
	}
	purged := first <= c.sequence-length+1
	unrecorded := c.marked.Marker > recorded || c.marked.Marker == recorded && c.marked.Records > 0
	switch {
	case length <= 1:
	case !replicated && announced && !complete:
		return fatalf("the stream %s has deleted the beginning of the sink's last batch before the job has confirmed it, so it is unknown whether that batch was complete. %s. "+
			"If you are sure that the server has not run out of storage, you can instead delete only that directory to continue after the batch; otherwise that may lose records",
			p.config.stream, p.checkpointAgain(c))
	case !replicated && continued && purged:
		return p.lostOpening(c)
	case unrecorded && !complete && (purged || !announced): // Without an intent, the user has chosen to continue.
		log.Warn("the JetStream sink continues after a batch whose beginning is deleted; if the server has run out of storage, records may be missing or repeated")
	}
	return nil
}

// lostOpening offers only the remedy that loses nothing, because a restart of the server may yet complete the batch with a gap.
func (p *publisher) lostOpening(c *chain) error {
	return fatalf("the messages on the subject %s of the stream %s were deleted while a checkpoint was being published, so it is unknown which of its records consumers have received. %s",
		c.openingSubject(), p.config.stream, p.checkpointAgain(c))
}

// batchAgain says how to publish the batch again that has these messages.
func (p *publisher) batchAgain(c *chain, messages string) string {
	if p.target.Config.DenyDelete {
		return p.checkpointAgain(c)
	}
	return fmt.Sprintf("To publish that batch again, which may duplicate its records, delete the %s from the stream and start the job again", messages)
}

// checkpointAgain says how to publish everything again that the job has not recorded.
func (p *publisher) checkpointAgain(c *chain) string {
	how := fmt.Sprintf("remove all messages on the subjects %s and %s", c.subject, c.openingSubject())
	if p.target.Config.DenyDelete && p.target.Config.DenyPurge {
		how = "move the stream's subjects to a new stream and let the sink write to that (this one denies deletions and purges; keep it, because it holds the records of earlier checkpoints)"
	}
	return fmt.Sprintf("To publish the whole checkpoint again, which may duplicate its records, make sure that the server has free storage, %s, then delete the directory %s and start the job again", how, c.intents.location())
}

var errRecordsDeleted = errors.New("the end of the partial batch is deleted")

// batchPosition returns the position of a message in its atomic batch, from 1. It is 0 outside a batch.
func batchPosition(header nats.Header) int64 {
	position, _ := strconv.ParseInt(header.Get(batchSequenceHeader), 10, 64)
	return position
}

// checkNoGap checks that the batch of the last opening marker is complete up to its message with this sequence and header.
func (p *publisher) checkNoGap(c *chain, sequence int64, header nats.Header) error {
	missing := batchPosition(header) - (sequence - c.opening + 1)
	if missing <= 0 {
		return nil
	}
	return fatalf("the stream %s lacks %s of an atomic batch, because its server or account has run out of storage, which three replicas would prevent. Free some storage. %s",
		p.config.stream, humanize.Count(missing, "record"), p.batchAgain(c, fmt.Sprintf("messages %d to %d", c.opening, sequence)))
}

// mayConfirmGaps is false if the stream is known to be on NATS 2.15 or later, which ends a batch at its first failure.
// That saves checkLastBatch its round trip for each commit.
func (p *publisher) mayConfirmGaps(info *natsjs.StreamInfo) bool {
	js, err := p.conn.client()
	if err != nil || info.Cluster == nil || info.Cluster.Leader != js.Conn().ConnectedServerName() {
		return true
	}
	return precedesSeries(js.Conn().ConnectedServerVersion(), 15)
}

// checkLastBatch looks for a gap in a confirmed batch, before the job deletes the records from its log. Earlier batches
// need no request: after a gap, the next batch expects a wrong sequence of the opening marker, and the stream refuses it.
func (p *publisher) checkLastBatch(ctx context.Context, c *chain) error {
	opening, err := p.conn.message(ctx, messageQuery{LastFor: c.openingSubject()})
	if opening == nil || opening.Sequence == c.opening {
		return err
	}
	return p.readChain(ctx, c)
}

// countRecords returns how many records of the partial batch follow its opening marker.
func (p *publisher) countRecords(ctx context.Context, c *chain) (int64, error) {
	info, err := p.conn.streamInfo(ctx)
	if err != nil {
		return 0, err
	}
	// The batch has the sequence last, and no message from beyond on. beyond itself may be deleted.
	last := c.opening
	beyond := endOf(info)
	deleted := false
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
		if header.Get(batchIDHeader) != c.batch {
			beyond, deleted = middle, m == nil || m.Sequence > middle
			continue
		}
		if header.Get(markerHeader) != "" { // The batch was completed after its predecessor's marker was read.
			return 0, errMarkerMoved
		}
		last, lastHeader = m.Sequence, header
	}
	if err := p.checkNoGap(c, last, lastHeader); err != nil {
		return 0, err
	}
	if deleted {
		return 0, errRecordsDeleted
	}
	return last - c.opening, nil
}
