package jetstream

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/base/printable"
)

const (
	// batchHeaderBytes is the most that the headers of a batch add to a message.
	batchHeaderBytes = 96
	// minStreamMessages is enough for the last marker and the smallest batch.
	minStreamMessages = 1 + minBatchSize
	// minMessageBytes is enough for a marker.
	minMessageBytes = 512
)

// target is a stream that a sink can write to. One goroutine uses it.
type target struct {
	*natsjs.StreamInfo
	maxBytes int
	// goodSubject is the last subject that has passed the check.
	goodSubject string
}

// describeTarget looks up the stream and checks its settings.
func describeTarget(ctx context.Context, conn *connection, subject string) (*target, error) {
	info, err := conn.streamInfo(ctx)
	if err != nil {
		return nil, err
	}
	js, err := conn.client()
	if err != nil {
		return nil, err
	}
	c := &info.Config
	t := &target{StreamInfo: info, maxBytes: int(js.Conn().MaxPayload())}
	if c.MaxMsgSize > 0 {
		t.maxBytes = min(t.maxBytes, int(c.MaxMsgSize))
	}
	var problem string
	switch {
	case c.Sealed, c.Mirror != nil, c.AllowMsgCounter:
		problem = "it is sealed, a mirror or a stream of counters; write to another stream"
	case !c.AllowAtomicPublish:
		problem = "it does not allow atomic publishing; set allow_atomic in its configuration (AllowAtomicPublish in nats.go)"
	case c.NoAck:
		problem = "it acknowledges no messages; remove no_ack from its configuration"
	case c.SubjectTransform != nil, c.DiscardNewPerSubject:
		problem = "a subject transform or discard_new_per_subject would interfere with the sink's markers; remove the setting"
	case t.maxBytes < minMessageBytes || c.MaxMsgs > 0 && c.MaxMsgs < minStreamMessages:
		problem = fmt.Sprintf("its limits leave no room for the sink's markers; allow at least %d messages of %d bytes", minStreamMessages, minMessageBytes)
	case subject != "" && !overlapsAny(subject, c.Subjects):
		problem = fmt.Sprintf("the subject %s is not among its subjects %v; correct the sink or the stream", subject, c.Subjects)
	case len(markerSubjects(c.Subjects, "id")) == 0:
		problem = fmt.Sprintf("none of its subjects has a wildcard under which the sink can store markers; add the subject _weir.%s.* to it", c.Name)
	default:
		return t, nil
	}
	return nil, fatalf("the sink cannot write to the stream %s, because %s", c.Name, problem)
}

// check returns the size of a message, or the reason why the stream can never store it.
func (t *target) check(m *Message) (size int, err error) {
	if m.Subject != t.goodSubject || m.Subject == "" {
		if !validSubject(m.Subject, false) {
			return 0, fmt.Errorf("its subject %s is empty or too long, or has a wildcard, a space or an empty token", printable.Excerpt(m.Subject))
		}
		if !overlapsAny(m.Subject, t.Config.Subjects) {
			return 0, fmt.Errorf("its subject %s is not among the subjects %v of the stream %s", printable.Excerpt(m.Subject), t.Config.Subjects, t.Config.Name)
		}
		t.goodSubject = m.Subject
	}
	size = batchHeaderBytes
	for name, values := range m.Header {
		if err := checkHeader(name, values); err != nil {
			return 0, fmt.Errorf("its header %s %w", printable.Excerpt(name), err)
		}
		for _, v := range values {
			size += len(name) + len(v) + len(": \r\n")
		}
	}
	if size > math.MaxUint16 {
		return 0, fmt.Errorf("its headers have %d bytes, and the limit is %d", size, math.MaxUint16)
	}
	size += len(m.Data)
	if size > t.maxBytes {
		return 0, fmt.Errorf("it has %d bytes with its headers, and the server's max_payload or the stream's max_msg_size allows %d", size, t.maxBytes)
	}
	return size, nil
}

func checkHeader(name string, values []string) error {
	switch {
	case name == "" || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) }):
		return errors.New("has an invalid name")
	case strings.EqualFold(name, markerHeader):
		return errors.New("is reserved for the sink's markers")
	case slices.ContainsFunc(values, func(v string) bool { return strings.ContainsAny(v, "\r\n") }):
		return errors.New("has a line break in its value")
	}
	return nil
}
