package hybrid

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
)

// The kinds of events.
const (
	helloKind = iota
	readyKind
	beginKind
	noMoreKind
	finishedKind
	requestKind
	customKind
)

// encodedEvent has the fields of all events. It is encoded as kind, member, lowest and the length of
// position, followed by position and payload.
type encodedEvent struct {
	kind, member, lowest int
	position, payload    []byte
}

var errMalformedEvent = errors.New("hybrid source: an event is malformed")

// AppendEvent implements [connector.EventCodec]. The events of a source of the chain need that
// source's EventCodec; without it, the error wraps [errors.ErrUnsupported].
func (s *Source[T]) AppendEvent(dst []byte, event any) ([]byte, error) {
	return appendEvent(dst, event, s.eventCodec)
}

// DecodeEvent implements [connector.EventCodec].
func (s *Source[T]) DecodeEvent(src []byte) (any, error) {
	return decodeEvent(src, len(s.members), s.eventCodec)
}

// eventCodecs returns the codec of the member that starts at position.
type eventCodecs func(member int, position []byte) (connector.EventCodec, error)

func (s *Source[T]) eventCodec(member int, position []byte) (connector.EventCodec, error) {
	opened, err := s.members[member].open(position)
	if err != nil {
		return nil, err
	}
	return opened.abilities().Events, nil
}

func appendEvent(dst []byte, event any, codecs eventCodecs) ([]byte, error) {
	var e encodedEvent
	switch ev := event.(type) {
	case helloEvent:
		e.kind = helloKind
	case readyEvent:
		e = encodedEvent{kind: readyKind, lowest: ev.lowest}
	case beginEvent:
		e = encodedEvent{kind: beginKind, member: ev.member, position: ev.position}
	case noMoreEvent:
		e = encodedEvent{kind: noMoreKind, member: ev.member}
	case finishedEvent:
		e = encodedEvent{kind: finishedKind, member: ev.member, lowest: ev.lowest}
	case requestEvent:
		e = encodedEvent{kind: requestKind, member: ev.member, payload: []byte(ev.host)}
	case customEvent:
		e = encodedEvent{kind: customKind, member: ev.member, position: ev.position}
		c, err := codecs(ev.member, ev.position)
		if err == nil {
			e.payload, err = c.AppendEvent(nil, ev.event)
		}
		if err != nil {
			return dst, fmt.Errorf("hybrid source: source %d: event of type %T: %w", ev.member+1, ev.event, err)
		}
	default:
		return dst, fmt.Errorf("hybrid source: an event of type %T is not its own: %w", event, errors.ErrUnsupported)
	}
	length := 0 // A nil position differs from an empty one.
	if e.position != nil {
		length = len(e.position) + 1
	}
	for _, n := range []int{e.kind, e.member, e.lowest, length} {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return append(append(dst, e.position...), e.payload...), nil
}

func parseEvent(src []byte, members int) (encodedEvent, error) {
	var numbers [4]int
	for i, limit := range []int{customKind, members - 1, members, len(src)} {
		n, size := binary.Uvarint(src)
		if size <= 0 || n > uint64(limit) {
			return encodedEvent{}, errMalformedEvent
		}
		numbers[i], src = int(n), src[size:]
	}
	e := encodedEvent{kind: numbers[0], member: numbers[1], lowest: numbers[2], payload: src}
	switch length := numbers[3] - 1; {
	case length > len(src):
		return encodedEvent{}, errMalformedEvent
	case length >= 0:
		e.position, e.payload = src[:length:length], src[length:]
	}
	return e, nil
}

func decodeEvent(src []byte, members int, codecs eventCodecs) (any, error) {
	e, err := parseEvent(src, members)
	if err != nil {
		return nil, err
	}
	switch e.kind {
	case helloKind:
		return helloEvent{}, nil
	case readyKind:
		return readyEvent{e.lowest}, nil
	case beginKind:
		return beginEvent{e.member, e.position}, nil
	case noMoreKind:
		return noMoreEvent{e.member}, nil
	case finishedKind:
		return finishedEvent{e.member, e.lowest}, nil
	case requestKind:
		return requestEvent{e.member, string(e.payload)}, nil
	}
	ev := customEvent{member: e.member, position: e.position}
	c, err := codecs(e.member, e.position)
	if err == nil {
		ev.event, err = c.DecodeEvent(e.payload)
	}
	if err != nil {
		return nil, fmt.Errorf("hybrid source: source %d: %w", e.member+1, err)
	}
	return ev, nil
}
