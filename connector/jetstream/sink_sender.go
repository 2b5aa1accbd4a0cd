package jetstream

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/killpoint"
)

const (
	// maxBatchBytes limits an atomic batch that has more than one record.
	maxBatchBytes = 4 << 20
	// commitTimeout is as long as the servers keep a batch that receives no message.
	commitTimeout = 10 * time.Second
	// connectionCheck is how often a commit without an answer checks its connection.
	connectionCheck = 100 * time.Millisecond
	markersPerBatch = 2
	// The last tokens of the reply subjects of a batch's first message and of its marker.
	firstReply  = ".first"
	commitReply = ".commit"
)

// sender publishes consecutive atomic batches, and is useless after an error. Both markers of a batch need the
// sequences of those before them, so a batch begins when the last one is committed.
type sender struct {
	conn    *connection
	chain   *chain
	author  *author
	nc      *nats.Conn
	inbox   string
	replies *nats.Subscription

	maxRecords, maxBytes int
	// records and bytes describe the open batch.
	records, bytes int
	// message is reused. plain is its header if the record has none, and holds id and sequence.
	message      nats.Msg
	plain        nats.Header
	id, sequence []string
	// reconnects is the client's count when the sender began.
	reconnects uint64
}

func newSender(p *publisher, c *chain, a *author) (*sender, error) {
	js, err := p.conn.client()
	if err != nil {
		return nil, err
	}
	s := &sender{conn: p.conn, chain: c, author: a, nc: js.Conn(), maxRecords: p.batchSize - markersPerBatch, maxBytes: maxBatchBytes, id: []string{newBatchID()}, sequence: []string{""}}
	// A stream that discards new messages never has room for a batch above its limits.
	if limit := p.target.Config.MaxMsgs; limit > 0 {
		s.maxRecords = int(min(int64(s.maxRecords), limit/2, limit-minStreamMessages+1))
	}
	if limit := p.target.Config.MaxBytes; limit > 0 {
		s.maxBytes = int(min(maxBatchBytes, limit/4))
	}
	s.reconnects = s.nc.Stats().Reconnects
	s.inbox, s.plain = s.nc.NewInbox(), nats.Header{batchIDHeader: s.id, batchSequenceHeader: s.sequence}
	s.replies, err = s.nc.SubscribeSync(s.inbox + ".*")
	return s, p.conn.explain(err)
}

func (s *sender) fits(size int) bool {
	return s.records < s.maxRecords && s.bytes+size <= s.maxBytes
}

// add sends a record of the open batch. before is the place that precedes the record.
func (s *sender) add(m *Message, size int, before place) error {
	if s.records == 0 {
		// Only the answer to the first message says why the server cannot begin a batch.
		if err := s.sendMarker(markerMessage(s.conn.stream, s.chain.openingSubject(), s.chain.opening, markerValue{Place: &before, Author: s.author}), 1, firstReply); err != nil {
			return err
		}
	}
	s.records, s.bytes = s.records+1, s.bytes+size
	s.sequence[0] = strconv.Itoa(s.records + 1)
	s.message.Subject = m.Subject
	s.message.Data = m.Data
	s.message.Header = s.plain
	if m.Header != nil {
		maps.Copy(m.Header, s.plain)
		s.message.Header = m.Header
	}
	return s.conn.explain(s.nc.PublishMsg(&s.message))
}

func (s *sender) sendMarker(m *nats.Msg, position int, reply string) error {
	m.Reply, s.sequence[0] = s.inbox+reply, strconv.Itoa(position)
	maps.Copy(m.Header, s.plain)
	return s.conn.explain(s.nc.PublishMsg(m))
}

// commit ends the open batch with a marker, waits for the answer, and moves the chain.
func (s *sender) commit(ctx context.Context, at place) error {
	killpoint.Reach("jetstream.staged")
	c, messages := s.chain, 1
	if s.records > 0 {
		messages = s.records + markersPerBatch
	}
	m := markerMessage(s.conn.stream, c.subject, c.sequence, markerValue{Place: &at, Author: s.author})
	m.Header.Set(batchCommitHeader, "1")
	c.sure = false
	if err := s.sendMarker(m, messages, commitReply); err != nil {
		return err
	}
	sequence, err := s.await(ctx)
	if err != nil {
		_, refused := errors.AsType[*natsjs.APIError](err)
		c.sure = refused && !isFull(err)
		return s.conn.explain(explainRefusal(fmt.Errorf("commit a batch: %w", err)))
	}
	c.moveTo(sequence, at)
	if s.records > 0 {
		c.opening = sequence - int64(messages) + 1
	}
	s.records, s.bytes, s.id[0] = 0, 0, newBatchID()
	killpoint.Reach("jetstream.committed")
	connector.ReportProgress(ctx)
	return nil
}

// await returns the sequence of the marker that was sent last.
func (s *sender) await(ctx context.Context) (int64, error) {
	var firstRefusal *natsjs.APIError
	for deadline := time.Now().Add(commitTimeout); time.Now().Before(deadline); {
		limited, cancel := context.WithTimeout(ctx, connectionCheck)
		reply, err := s.replies.NextMsgWithContext(limited)
		cancel()
		switch {
		case err == nil:
		case ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded):
			return 0, err
		case !s.nc.IsConnected() || s.nc.Stats().Reconnects != s.reconnects:
			return 0, errInterrupted
		default:
			continue
		}
		var answer struct {
			Stream   string           `json:"stream"`
			Sequence int64            `json:"seq"`
			Error    *natsjs.APIError `json:"error"`
		}
		switch err := json.Unmarshal(reply.Data, &answer); {
		case err != nil || answer.Stream != s.conn.stream: // It is empty, or comes from a subscriber of the subject.
		case !strings.HasSuffix(reply.Subject, commitReply):
			firstRefusal = answer.Error
		case answer.Error != nil:
			return 0, cmp.Or(firstRefusal, answer.Error)
		default:
			return answer.Sequence, nil
		}
	}
	return 0, fmt.Errorf("no answer within %v; check that the server and the account have storage left", commitTimeout)
}

func (s *sender) close() { _ = s.replies.Unsubscribe() } // It fails only if the connection is closed.

// newBatchID returns 60 random bits, which distinguish the few batches that a stream has open. Every message stores them.
func newBatchID() string { return rand.Text()[:12] }
