package cep

// The types of this file are stored in snapshots; see docs/internals/format/patterns.md.

// RecordID identifies a record of a key. Records are matched in the order of their ids.
type RecordID struct {
	// Time is the event time in milliseconds, and Index counts the key's records of that time in
	// order of arrival.
	Time  int64
	Index int64
}

func (r RecordID) before(other RecordID) bool {
	return r.Time < other.Time || r.Time == other.Time && r.Index < other.Index
}

// CaptureID identifies a capture by its record, and by a number among the captures of that record.
type CaptureID struct {
	Time          int64
	Index, Number int32
}

// Record returns the id of the captured record.
func (c CaptureID) Record() RecordID { return RecordID{c.Time, int64(c.Index)} }

// Capture assigns a record to a step, after a chain of earlier captures.
type Capture struct {
	// Previous is the capture before this one, if Position is above 0.
	Previous       CaptureID
	Position, Step int32
	// References counts the partial matches, held matches and captures that refer to this capture.
	References int64
}

// Partial is a partial match.
type Partial struct {
	First RecordID
	Last  CaptureID
	// Waiting is the set of the steps that may capture next. It includes endBit if only a negated
	// step keeps the match from being complete.
	Waiting uint64
	// Step has captured the last Count records.
	Count int32
	Step  int16
	// Adjacent is true if no record has followed the last capture.
	Adjacent bool
	// Ended is true if the Until condition of Step has ended its repetition.
	Ended bool
}

// Held is a complete match that waits, because a partial match that began earlier may yet complete
// and discard it. Only a pattern with a skip strategy holds matches.
type Held struct {
	First RecordID
	Last  CaptureID
}

// Progress is what a key remembers between records, besides the captures and their records.
type Progress struct {
	Partials []Partial
	// Held is empty if Partials is.
	Held []Held
}
