package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/weirstream/weir/bench/internal/eventpb"
	"github.com/weirstream/weir/bench/internal/events"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/stream"
)

// format is a type of events with its codec, and with the functions of the job that read an event.
type format[E any] struct {
	codec            codec.Codec[E]
	time             func(E) time.Time
	id, user         func(E) string
	pageRow, userRow func(E) row
}

func inJSON() format[events.Event] {
	return format[events.Event]{
		codec:   codec.JSON[events.Event](),
		time:    func(e events.Event) time.Time { return e.Time },
		id:      func(e events.Event) string { return e.ID },
		user:    func(e events.Event) string { return e.User },
		pageRow: func(e events.Event) row { return row{Key: e.Page.Path, Sum: e.Millis} },
		userRow: func(e events.Event) row { return row{Key: e.User, Sum: e.Millis} },
	}
}

func inProtobuf(c codec.Codec[*eventpb.Event]) format[*eventpb.Event] {
	return format[*eventpb.Event]{
		codec:   c,
		time:    func(e *eventpb.Event) time.Time { return e.GetTime().AsTime() },
		id:      (*eventpb.Event).GetId,
		user:    (*eventpb.Event).GetUser,
		pageRow: func(e *eventpb.Event) row { return row{Key: e.GetPage().GetPath(), Sum: e.GetMillis()} },
		userRow: func(e *eventpb.Event) row { return row{Key: e.GetUser(), Sum: e.GetMillis()} },
	}
}

// variant is the input and the job of one format.
type variant struct {
	// topicPrefix precedes the number of events in the name of the input topic.
	topicPrefix string
	encode      func(events.Event) ([]byte, error)
	build       func(*stream.Job, *pipeline)
}

// variantOf takes the values of the flags -format and -codec.
func variantOf(format, code string) (variant, error) {
	options, ok := map[string][]protobuf.Option{"vtprotobuf": {protobuf.VTProtobuf()}, "library": nil}[code]
	switch {
	case !ok:
		return variant{}, fmt.Errorf("-codec is %q, but must be vtprotobuf or library", code)
	case format == "json":
		encode := func(e events.Event) ([]byte, error) { return json.Marshal(e) }
		return variant{"events-", encode, func(j *stream.Job, p *pipeline) { p.build(j) }}, nil
	case format != "protobuf":
		return variant{}, fmt.Errorf("-format is %q, but must be json or protobuf", format)
	}
	c, err := protobuf.New(&eventpb.Event{}, options...)
	encode := func(e events.Event) ([]byte, error) { return c.Append(nil, eventpb.From(e)) }
	return variant{"events-protobuf-", encode, func(j *stream.Job, p *pipeline) { build(j, p, inProtobuf(c)) }}, err
}
