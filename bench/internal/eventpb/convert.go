// Package eventpb has the event of the benchmarks as a Protobuf message.
package eventpb

import (
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weirstream/weir/bench/internal/events"
)

//go:generate protoc --go_out=. --go_opt=paths=source_relative event.proto
//go:generate protoc --go-vtproto_out=. --go-vtproto_opt=paths=source_relative,features=marshal+unmarshal+unmarshal_unsafe+size event.proto

// From returns the message with the content of e.
func From(e events.Event) *Event {
	m := &Event{
		Id: e.ID, Time: timestamppb.New(e.Time), User: e.User, Type: e.Type, Agent: e.Agent, Tags: e.Tags, Millis: e.Millis,
		Page: &Page{Path: e.Page.Path, Title: e.Page.Title, Referrer: e.Page.Referrer},
	}
	for _, item := range e.Items {
		m.Items = append(m.Items, &Item{Sku: item.SKU, Quantity: item.Quantity, Price: item.Price})
	}
	return m
}
