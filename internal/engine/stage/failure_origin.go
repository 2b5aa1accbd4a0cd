package stage

import "slices"

// Origin knows where the source has read the records of a batch. Only batches in the stage of a source
// have one, and only a failure consults it.
type Origin interface {
	// Locate returns the split and the position of the record i. Each is empty if it is not known.
	Locate(i int) (split, position string)
}

// Selection is the Origin of some records of another batch.
type Selection struct {
	From Origin
	// Indexes holds the index of each record in the other batch.
	Indexes []int32
}

// Locate implements Origin.
func (s *Selection) Locate(i int) (split, position string) {
	return s.From.Locate(int(s.Indexes[i]))
}

// expansion is the Origin of the records that an Emitter collects for one input batch.
type expansion struct {
	from Origin
	// starts holds, for each input record so far, the number of records emitted before it.
	starts []int
	// passed is the number of records emitted before the emitter's open batch.
	passed int
}

func (e *expansion) Locate(i int) (split, position string) {
	// The origin is the last input record whose results begin at or before this record.
	after, _ := slices.BinarySearch(e.starts, e.passed+i+1)
	if after == 0 { // The record was emitted before the input batch.
		return "", ""
	}
	return e.from.Locate(after - 1)
}

// BeginInput makes the emitted records inherit the origin of an input batch, which may be nil.
// NextInput must precede each record of that batch, and EndInput must follow the last.
func (e *Emitter) BeginInput(from Origin) {
	e.origin = expansion{from: from, starts: e.origin.starts[:0]}
	if from != nil {
		e.rows.Origin = &e.origin
	}
}

// NextInput attributes the records emitted from now on to the next input record.
func (e *Emitter) NextInput() {
	e.origin.starts = append(e.origin.starts, e.origin.passed+e.rows.Vals.Len)
}

// EndInput passes on the records that have an origin, because an origin is valid only as long as its
// batch. It returns the first error of a receiver.
func (e *Emitter) EndInput() error {
	if e.rows.Origin == nil {
		return e.err
	}
	err := e.Flush()
	e.rows.Origin = nil
	return err
}
