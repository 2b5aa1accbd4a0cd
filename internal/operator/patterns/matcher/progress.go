package matcher

import "cmp"

// The types of this file are stored in snapshots; see docs/internals/format/patterns.md.

// RecordID identifies a record of a key. Records are matched in the order of their ids.
type RecordID struct {
	// Time is the event time in milliseconds, and Index counts the key's records of that time in
	// the order in which they are matched.
	Time  int64
	Index int64
}

func (r RecordID) before(other RecordID) bool {
	return r.Time < other.Time || r.Time == other.Time && r.Index < other.Index
}

func (r RecordID) compare(other RecordID) int {
	if r.Time != other.Time {
		return cmp.Compare(r.Time, other.Time)
	}
	return cmp.Compare(r.Index, other.Index)
}

// CaptureID identifies a capture by its record, and by a number among the captures of that record.
// A span has the id of its last record and the bitwise complement of such a number.
type CaptureID struct {
	Time          int64
	Index, Number int32
}

// Record returns the id of the captured record.
func (c CaptureID) Record() RecordID { return RecordID{c.Time, int64(c.Index)} }

func (c CaptureID) isSpan() bool { return c.Number < 0 }

// Capture assigns a record to a step, after a chain of earlier captures. A span assigns all records of a
// run after that of Previous, which is a capture of the same loop and is not a span. Step is that of the last record.
type Capture struct {
	// Previous is the capture before this one, if Position is above 0.
	Previous       CaptureID
	Position, Step int32
	// References counts the partial matches, held matches and captures that refer to this capture.
	References int64
}

func (c *Capture) runAt(id RecordID) RunID { return RunID{id, int64(c.Step)} }

// RunID identifies a record in the run of a step.
type RunID struct {
	Record RecordID
	Step   int64
}

// RunEntry links the records that a loop has captured one after the other.
type RunEntry struct {
	Previous, Next RecordID
	// Position counts from 0. The entry at 0 has no Previous, and is not a use of its record.
	Position int64
	// References counts the spans that begin after this record, and the entry before this one.
	References int64
	HasNext    bool
}

// Partial is a partial match.
type Partial struct {
	First RecordID
	Last  CaptureID
	// Waiting is the set of the steps that may capture next. It includes endBit if only a negated
	// step keeps the match from being complete, the marks of the reservations that have ended, foldBit and carryBit.
	Waiting uint64
	// Step, or the loop of a sequence that it belongs to, has captured the last Count records.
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

// heldStep is the Step of the group of held matches.
const heldStep = -1

// Phase is what the members of a group have in common; see Partial.
type Phase struct {
	Tail            RecordID
	Waiting         uint64
	Step            int16
	Adjacent, Ended bool
	// Running is true if each member ends with a span, and has also captured the rest of that run up to
	// Tail. Each member then has enough records of Step, and waits for more.
	Running bool
}

// Group is a queue of partial matches in the same phase, or of held matches.
type Group struct {
	Phase
	// First is the earliest first record of the members.
	First RecordID
	// The members are in the Len slots from Slot{ID, Head}.
	ID, Head, Len int64
	// Added counts all members so far, and InitialLen those with which the group was created.
	Added, InitialLen int64
	// Count is at least the number of records that Step has captured for any member.
	Count int32
	// NextNumber is the next of the capture numbers of Tail that are reserved for the members.
	NextNumber int32
	// Heap is false while the first records of the members ascend strictly, and in a group that is sorted by last
	// record.
	Heap bool
}

// Slot is the location of a member.
type Slot struct{ Group, Index int64 }

// Member is a partial or held match in a group.
type Member struct {
	First RecordID
	Last  CaptureID
	// Seq orders the members with the same first record.
	Seq   int64
	Count int32
}

// Progress is the part of a key's state that is read and written as a whole.
type Progress struct {
	// Partials and Held list the matches that are in no group. A key holds matches only while it has
	// partial matches.
	Partials []Partial
	Held     []Held
	// Groups is sorted by ID. No group is empty between the calls of a Matcher.
	Groups []Group
	// Passes counts the passes over the lists since they became long.
	Passes int32
}

// Len returns the numbers of partial and held matches.
func (p *Progress) Len() (partial, held int) {
	partial, held = len(p.Partials), len(p.Held)
	for i := range p.Groups {
		if g := &p.Groups[i]; g.Step == heldStep {
			held += int(g.Len)
		} else {
			partial += int(g.Len)
		}
	}
	return partial, held
}

// Oldest returns the earliest first record of the partial matches.
func (p *Progress) Oldest() (first RecordID, ok bool) {
	if len(p.Partials) > 0 {
		first, ok = p.Partials[0].First, true
	}
	for i := range p.Groups {
		if g := &p.Groups[i]; g.Step != heldStep && g.Len > 0 && (!ok || g.First.before(first)) {
			first, ok = g.First, true
		}
	}
	return first, ok
}
