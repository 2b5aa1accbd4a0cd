// Package timestamps lets Weir's own connectors declare that their records have no timestamps, or
// need timestamps, so that a job that combines the two gets an error or a warning when it is built.
package timestamps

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

// Format is a file format that declares whether its records have timestamps.
type Format interface{ Timestamps() Use }
