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
	RecordUse      RecordUse
	// Warnings name the options that have no effect where they are used, each with a remedy.
	Warnings []string
	// Invalid is the mistake in the connector's arguments, or nil. The build reports it, because a check and a standby
	// do not open the connector, and would otherwise approve a binary that cannot take over.
	Invalid error
}

// RecordUse is what a consumer does with the memory to which its records refer. It decides who needs a copy.
type RecordUse uint8

const (
	// MayChange is the default.
	MayChange RecordUse = iota
	// OnlyReads may keep the records, but does not change them.
	OnlyReads
	// OnlyEncodes is OnlyReads for a sink that keeps at most byte slices of a record when Write has returned.
	OnlyEncodes
)

// Declaration ties Private to the type of a connector, which embeds the Declaration through an unexported alias.
// The zero value declares nothing.
type Declaration struct {
	owner reflect.Type
	// private is a pointer, so that the connectors that embed a Declaration are comparable.
	private *Private
	// keyOrder and writes are no part of Private, because they also hold for a type that embeds the sink.
	keyOrder bool
	writes   Writes
}

// Declare returns the declaration for a connector.
func Declare(connector any, p Private) Declaration {
	return Declaration{owner: reflect.TypeOf(connector), private: &p}
}

// WithKeyOrder returns d for a sink whose result depends on the order of the records of a key, if matters is true.
// It is no method, because each job compiles the methods of an embedded type again for its connectors.
func WithKeyOrder(d Declaration, matters bool) Declaration {
	d.keyOrder = matters
	return d
}

// NeedsKeyOrder returns what a sink has passed to WithKeyOrder, or false.
func NeedsKeyOrder(sink any) bool { return declarationOf(sink).keyOrder }

// Writes is what a sink does with the rows of a table.
type Writes uint8

const (
	// UnknownWrites is the value of a sink whose destination need not be a table, such as a topic or a file.
	UnknownWrites Writes = iota
	// Inserts is the value of a sink that never changes a row.
	Inserts
	// Upserts is the value of a sink that replaces the row with the key of a record.
	Upserts
)

// WithWrites returns d for a sink that writes to a table.
func WithWrites(d Declaration, w Writes) Declaration {
	d.writes = w
	return d
}

// WritesOf returns what a sink has passed to WithWrites, or UnknownWrites.
func WritesOf(sink any) Writes { return declarationOf(sink).writes }

func (d Declaration) declaration() Declaration { return d }

// UsesWatermarks returns Private.UsesWatermarks of a sink.
func UsesWatermarks(sink any) bool { return privateOf(sink).UsesWatermarks }

// RecordUseOf returns Private.RecordUse of a sink.
func RecordUseOf(sink any) RecordUse { return privateOf(sink).RecordUse }

func privateOf(connector any) Private {
	if d := declarationOf(connector); d.private != nil && d.owner == reflect.TypeOf(connector) {
		return *d.private
	}
	return Private{}
}

func declarationOf(connector any) Declaration {
	c, ok := connector.(interface{ declaration() Declaration })
	if !ok {
		return Declaration{}
	}
	defer func() { _ = recover() }() // The connector, or a pointer that it embeds, may be nil.
	return c.declaration()
}
