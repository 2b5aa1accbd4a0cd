package jetstream

import (
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// Message is a message of a stream.
type Message struct {
	_       struct{}
	Subject string
	Data    []byte
	// Header is nil if the message has no headers. The source removes the headers of atomic batches.
	// The sink leaves out the headers whose names begin with "Nats-", and logs that. Such a header is an
	// instruction to the server, which could make it refuse a whole batch.
	Header nats.Header
	// Sequence and Time are assigned by the server when it stores the message. The sink ignores them.
	Sequence uint64
	Time     time.Time
}

// Millis returns Time in Unix milliseconds.
func (m *Message) Millis() int64 { return m.Time.UnixMilli() }

// The headers of atomic batches.
const (
	batchIDHeader       = "Nats-Batch-Id"
	batchSequenceHeader = "Nats-Batch-Sequence"
	batchCommitHeader   = "Nats-Batch-Commit"
)

// isServerHeader reports whether a header's name has the prefix that NATS reserves.
func isServerHeader(name string) bool {
	const prefix = "Nats-"
	return len(name) >= len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
}
