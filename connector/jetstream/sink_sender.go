package jetstream

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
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
	// The last tokens of the reply subjects of a batch's first message and of its marker.
	firstReply  = ".first"
	commitReply = ".commit"
)

// sender publishes consecutive atomic batches, and is useless after an error. A marker needs the sequence of
// the one before it, so only one commit is under way at a time, while the records of the next batch follow it.
type sender struct {
	conn    *connection
	chain   *chain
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
	// committing is the place of the marker that is not acknowledged yet, or nil.
	committing *place
	// firstRefusal is the answer to a first message, which may arrive before that to the previous commit.
	firstRefusal *natsjs.APIError
}

func newSender(p *publisher, c *chain) (*sender, error) {
	js, err := p.conn.client()
	if err != nil {
		return nil, err
	}
	s := &sender{conn: p.conn, chain: c, nc: js.Conn(), maxRecords: p.batchSize - 1, maxBytes: maxBatchBytes, id: []string{newBatchID()}, sequence: []string{""}}
	// A stream that discards new messages never has room for a batch above its limits.
	if limit := p.target.Config.MaxMsgs; limit > 0 {
		s.maxRecords = int(min(int64(s.maxRecords), limit/2))
	}
	if limit := p.target.Config.MaxBytes; limit > 0 {
		s.maxBytes = int(min(maxBatchBytes, limit/4))
	}
	s.inbox, s.plain = s.nc.NewInbox(), nats.Header{batchIDHeader: s.id, batchSequenceHeader: s.sequence}
	s.replies, err = s.nc.SubscribeSync(s.inbox + ".*")
	return s, p.conn.explain(err)
}

func (s *sender) fits(size int) bool {
	return s.records == 0 || s.records < s.maxRecords && s.bytes+size <= s.maxBytes
}

// add sends a record of the open batch.
func (s *sender) add(m *Message, size int) error {
	s.records, s.bytes = s.records+1, s.bytes+size
	s.sequence[0] = strconv.Itoa(s.records)
	s.message.Subject, s.message.Data, s.message.Header, s.message.Reply = m.Subject, m.Data, s.plain, ""
	if m.Header != nil {
		maps.Copy(m.Header, s.plain)
		s.message.Header = m.Header
	}
	if s.records == 1 { // Only this answer says why the server cannot begin a batch.
		s.message.Reply = s.inbox + firstReply
	}
	return s.conn.explain(s.nc.PublishMsg(&s.message))
}

// commit ends the open batch with a marker. It waits for the previous commit, but not for its own.
func (s *sender) commit(ctx context.Context, at place) error {
	if err := s.await(ctx); err != nil {
		return err
	}
	killpoint.Reach("jetstream.staged")
	m := markerMessage(s.conn.stream, s.chain.subject, s.chain.sequence, &at)
	m.Reply, s.sequence[0] = s.inbox+commitReply, strconv.Itoa(s.records+1)
	maps.Copy(m.Header, s.plain)
	m.Header.Set(batchCommitHeader, "1")
	s.committing, s.chain.sure = &at, false
	err := s.nc.PublishMsg(m)
	s.records, s.bytes, s.id[0] = 0, 0, newBatchID()
	return s.conn.explain(err)
}

// await waits for the answer to the last commit, and moves the chain.
func (s *sender) await(ctx context.Context) error {
	if s.committing == nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	for {
		reply, err := s.replies.NextMsgWithContext(limited)
		if err != nil {
			return s.conn.explain(fmt.Errorf("commit a batch: %w", err))
		}
		var answer struct {
			Stream   string           `json:"stream"`
			Sequence int64            `json:"seq"`
			Error    *natsjs.APIError `json:"error"`
		}
		switch err := json.Unmarshal(reply.Data, &answer); {
		case err != nil || answer.Stream != s.conn.stream: // It is empty, or comes from a subscriber of the subject.
		case !strings.HasSuffix(reply.Subject, commitReply):
			s.firstRefusal = answer.Error
		case answer.Error != nil:
			s.chain.sure = true // A refused batch stores nothing.
			return s.conn.explain(explainRefusal(fmt.Errorf("commit a batch: %w", cmp.Or(s.firstRefusal, answer.Error))))
		default:
			s.chain.sequence, s.chain.place, s.chain.sure, s.committing = answer.Sequence, *s.committing, true, nil
			killpoint.Reach("jetstream.committed")
			connector.ReportProgress(ctx)
			return nil
		}
	}
}

func (s *sender) close() { _ = s.replies.Unsubscribe() } // It fails only if the connection is closed.

// newBatchID returns 60 random bits, which distinguish the few batches that a stream has open. Every message stores them.
func newBatchID() string { return rand.Text()[:12] }
