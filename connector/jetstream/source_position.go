package jetstream

import (
	"context"
	"fmt"
	"math"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"
)

// Position specifies where a source starts or stops reading. It is resolved to a sequence once, when the
// job first starts. The zero value is [Earliest].
type Position struct {
	kind     positionKind
	time     time.Time
	sequence int64
}

type positionKind int

const (
	earliest positionKind = iota
	latest
	atTime
	atSequence
)

// Earliest returns the position of the oldest message.
func Earliest() Position { return Position{} }

// Latest returns the position after the last message.
func Latest() Position { return Position{kind: latest} }

// Timestamp returns the position of the first message that was stored at t or later. If there is no such
// message, the position is [Latest].
func Timestamp(t time.Time) Position { return Position{kind: atTime, time: t.UTC()} }

// Sequence returns the position of the message with the stream sequence n. Sequences begin at 1. A source
// cannot start after [Latest], but it can stop there.
func Sequence(n uint64) Position {
	return Position{kind: atSequence, sequence: int64(min(max(n, 1), math.MaxInt64))}
}

// String describes the position.
func (p Position) String() string {
	switch p.kind {
	case latest:
		return "latest"
	case atTime:
		return "the first message from " + p.time.Format(time.RFC3339Nano)
	case atSequence:
		return fmt.Sprint("sequence ", p.sequence)
	default:
		return "earliest"
	}
}

func (p Position) resolve(ctx context.Context, c *connection, info *natsjs.StreamInfo) (int64, error) {
	switch {
	case p.kind == atSequence:
		return p.sequence, nil
	case p.kind == earliest, p.kind == atTime && p.time.Before(info.State.FirstTime):
		return firstOf(info), nil
	case p.kind == latest, p.time.After(info.State.LastTime):
		return endOf(info), nil
	}
	m, err := c.locate(ctx, info, messageQuery{StartTime: &p.time, NextFor: allSubjects})
	if m == nil {
		return endOf(info), err
	}
	return min(m.Sequence, endOf(info)), err
}
