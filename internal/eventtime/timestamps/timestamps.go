// Package timestamps lets Weir's own connectors declare that their records have no timestamps, or
// need timestamps, so that a job that combines the two gets an error or a warning when it is built.
package timestamps

import "reflect"

// Use is what a connector declares about timestamps.
type Use uint8

const (
	// Unknown is a connector without a declaration.
	Unknown Use = iota
	// Absent is a source that has records, and gives none of them a timestamp.
	Absent
	// AbsentOrEmpty is like Absent, for a source that may have no records. A job can work with it.
	AbsentOrEmpty
	// Required is a sink that fails on each record without a timestamp.
	Required
)

// Declaration is embedded in a connector, through an unexported alias. The zero value is Unknown.
type Declaration struct {
	owner reflect.Type
	use   Use
}

// Declare returns the declaration for a connector.
func Declare(connector any, use Use) Declaration { return Declaration{reflect.TypeOf(connector), use} }

func (d Declaration) declaration() Declaration { return d }

// Of returns what a connector declares. A user's type that embeds a connector inherits nothing,
// because the type may add timestamps.
func Of(connector any) (use Use) {
	c, ok := connector.(interface{ declaration() Declaration })
	if !ok {
		return Unknown
	}
	defer func() { _ = recover() }() // The connector, or a pointer that it embeds, may be nil.
	if d := c.declaration(); d.owner == reflect.TypeOf(connector) {
		return d.use
	}
	return Unknown
}

// Format is a file format that declares whether its records have timestamps.
type Format interface{ Timestamps() Use }
