package ability

import (
	"reflect"

	"github.com/weirstream/weir/internal/eventtime/timestamps"
)

// Private holds abilities of one of Weir's connectors that a user's type must not inherit by embedding the connector,
// as it would inherit a method. Such a type may add timestamps, or have an enumerator that expects no splits back.
type Private struct {
	Timestamps     timestamps.Use
	ReassignSplits bool
	// UsesWatermarks is true for a sink that takes a watermark for the end of the records before it.
	UsesWatermarks bool
}

// Declaration ties Private to the type of a connector, which embeds the Declaration through an unexported alias.
// The zero value declares nothing.
type Declaration struct {
	owner   reflect.Type
	private Private
}

// Declare returns the declaration for a connector.
func Declare(connector any, p Private) Declaration { return Declaration{reflect.TypeOf(connector), p} }

func (d Declaration) declaration() Declaration { return d }

// UsesWatermarks returns Private.UsesWatermarks of a sink.
func UsesWatermarks(sink any) bool { return privateOf(sink).UsesWatermarks }

func privateOf(connector any) Private {
	c, ok := connector.(interface{ declaration() Declaration })
	if !ok {
		return Private{}
	}
	defer func() { _ = recover() }() // The connector, or a pointer that it embeds, may be nil.
	if d := c.declaration(); d.owner == reflect.TypeOf(connector) {
		return d.private
	}
	return Private{}
}
