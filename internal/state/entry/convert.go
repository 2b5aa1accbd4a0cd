package entry

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Conversion converts the stored values of a field to the format that Field.Load accepts.
type Conversion struct {
	// Append appends the conversion of src, which is exactly one stored value. It is nil if no
	// conversion is needed. It is not safe for concurrent use.
	Append func(dst, src []byte) ([]byte, error)
	// Notes describe the effects of the conversion.
	Notes []change.Note
}

// Same reports whether the stored values already have the current format.
func (c Conversion) Same() bool { return c.Append == nil }

// ErrKind is returned by Field.Conversion if the stored state has another kind.
var ErrKind = errors.New("the kind of a state cannot change")

// Conversion returns the conversion from a stored state to the field. If they are incompatible, the
// error gives only the reason; the caller describes the two states.
func (f *Field) Conversion(stored snapshot.State) (Conversion, error) {
	if stored.Kind != string(f.Kind) {
		return Conversion{}, ErrKind
	}
	changesClock := stored.TTL && f.TTL && stored.EventTime != f.EventTime
	if changesClock && stored.EventTime {
		return Conversion{}, errToWallClock
	}
	conv, err := f.formatConversion(stored)
	if changesClock {
		// A record is processed after its event time, so no value expires early.
		conv.Notes = append(conv.Notes, change.Info.Notef("its time to live is now in event time; stored values count from the wall-clock time of their last access"))
	}
	return conv, err
}

// errToWallClock is a refusal because event time can be any time behind the wall clock.
const errToWallClock Refusal = "its time to live was in event time, and on the wall clock the stored values could expire at once; " +
	"keep state.InEventTime, or first run the job without the time to live until it has taken a snapshot"

func (f *Field) formatConversion(stored snapshot.State) (Conversion, error) {
	if f.Kind == EventTimers || f.Kind == ProcessingTimers {
		return Conversion{}, nil // the backend's own format
	}
	if stored.Detail == f.Detail && SameFormat(stored.Format, f.Format) && SameFormat(stored.Key, f.Key) {
		return Conversion{}, nil
	}
	if f.Convert == nil {
		return Conversion{}, fmt.Errorf("a state of kind %s cannot change its format", f.Kind)
	}
	return f.Convert(stored)
}

// TimerFormat is the format of a timer field in a snapshot: a uvarint count, then the times in
// ascending order, each as 8 bytes, little-endian.
var TimerFormat = codec.Format{ID: "timers", Version: 1}

// DetailRule returns the effects of restoring a state that was stored with another Detail, or a Refusal.
type DetailRule func(stored string) ([]change.Note, error)

// SetDetail stores the parameters of an operator with a list or a map that is already declared. A nil
// rule accepts all stored parameters.
func (f *Field) SetDetail(detail string, rule DetailRule) {
	convert := f.Convert
	f.Detail = detail
	if rule == nil || convert == nil {
		return
	}
	f.Convert = func(stored snapshot.State) (Conversion, error) {
		if stored.Detail == detail {
			return convert(stored)
		}
		notes, err := rule(stored.Detail)
		if err != nil {
			return Conversion{}, err
		}
		conv, err := convert(stored)
		conv.Notes = append(notes, conv.Notes...)
		return conv, err
	}
}

// SameFormat reports whether two formats are equal. It ignores the size, which follows from the
// other fields and the TTL.
func SameFormat(a, b codec.Format) bool {
	return a.ID == b.ID && a.Version == b.Version && a.Schema == b.Schema
}

// SliceFormat returns the format of the accumulators in a state of kind Slices, given the schema of
// that state: a fixed layout, or "bytes" and optionally a space and the text of package accschema.
func SliceFormat(schema string) codec.Format {
	switch {
	case strings.HasPrefix(schema, "struct{"):
		return codec.Format{ID: "struct", Version: 1, Schema: schema}
	case strings.HasPrefix(schema, "["):
		return codec.Format{ID: "array", Version: 1, Schema: schema}
	}
	id, contents, _ := strings.Cut(schema, " ")
	return codec.Format{ID: id, Version: 1, Schema: contents}
}
