package savepoint

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// entryDecoder decodes the entries of one keyed state.
type entryDecoder struct {
	state      snapshot.State
	key, value func([]byte) any
	mapKey     func([]byte) any
	// size is the size of list elements and map values in bytes, or 0 if it varies.
	size int
	// sizeUnknown is true if that size cannot be determined, so entries cannot be split.
	sizeUnknown bool
	windows     windowkind.Assigner
	hasWindows  bool // true if windows is set
}

func (s *Snapshot) newEntryDecoder(op *snapshot.Operator, st snapshot.State) *entryDecoder {
	d := &entryDecoder{state: st, mapKey: s.decoder(st.Key)}
	var key codec.Format
	if op.KeyFormat != nil {
		key = *op.KeyFormat
	}
	d.key = s.decoder(key)
	format := st.Format
	switch st.Kind {
	case Slices:
		format = entry.SliceFormat(st.Format.Schema)
		d.size = codec.FixedSize(format)
		if at := strings.LastIndex(st.Detail, " in "); at >= 0 {
			var err error
			d.windows, err = windowkind.Parse(st.Detail[at+len(" in "):])
			d.hasWindows = err == nil
		}
	case List, Map:
		d.size = st.ItemSize
		if d.size == 0 {
			d.size = codec.FixedSize(format)
		}
		if d.size == 0 {
			_, d.sizeUnknown = codec.Untyped(format)
			d.sizeUnknown = !d.sizeUnknown
		}
	}
	d.value = s.valueDecoder(format)
	return d
}

// valueDecoder is decoder, except that it also decodes the values within encoded accumulators.
func (s *Snapshot) valueDecoder(stored codec.Format) func([]byte) any {
	format, encoded := accschema.ValueFormat(stored)
	decode := s.decoder(format)
	if !encoded {
		return decode
	}
	return func(acc []byte) any {
		if len(acc) == 0 { // Only the aggregator knows the value of Init.
			return nil
		}
		value, err := accformat.CutEncoded(acc)
		if err != nil {
			return Undecoded{stored, slices.Clone(acc), err.Error()}
		}
		return decode(value)
	}
}

// decode yields each value of an entry. more is false if yield stopped the iteration.
func (d *entryDecoder) decode(raw rawEntry, yield func(Entry, error) bool) (more bool, err error) {
	e := Entry{Group: raw.group}
	if d.state.Kind != KeyedRaw {
		e.Key = d.key(raw.key)
	}
	ended := false
	err = d.parts(raw.state, raw.value, func(p part) bool {
		at := e
		at.Index, at.Accessed = p.index, p.accessed
		switch d.state.Kind {
		case EventTimers, ProcessingTimers:
			at.Value = p.at
		case Slices:
			at.Start = p.at
			if w, ok := d.window(p.at); ok {
				at.End = w
			}
			at.Value = d.value(p.value)
		case Map:
			at.MapKey, at.Value = d.mapKey(p.key), d.value(p.value)
		default:
			at.Value = d.value(p.value)
		}
		ended = !yield(at, nil)
		return !ended
	})
	return !ended, err
}

func (d *entryDecoder) window(start time.Time) (end time.Time, ok bool) {
	if !d.hasWindows {
		return time.Time{}, false
	}
	w, ok := d.windows.Slice(start.UnixMilli())
	return millis(w.End), ok
}

// part is one value of an entry: an element, a map entry, a timer, a slice.
type part struct {
	index      int
	key, value []byte
	at         time.Time
	accessed   time.Time
}

// parts splits an entry into its values and validates its structure. Both decoding and verification
// use it.
func (d *entryDecoder) parts(st snapshot.State, value []byte, yield func(part) bool) error {
	switch st.Kind {
	case List, Map, Slices, EventTimers, ProcessingTimers:
		if d.sizeUnknown {
			break
		}
		return d.splitCounted(st, value, yield)
	}
	p := part{value: value}
	if st.TTL && !d.sizeUnknown {
		var err error
		if p.accessed, p.value, err = takeTime(value); err != nil {
			return err
		}
	}
	yield(p)
	return nil
}

func takeTime(src []byte) (time.Time, []byte, error) {
	if len(src) < 8 {
		return time.Time{}, nil, malformed("a timestamp is truncated")
	}
	return millis(int64(binary.LittleEndian.Uint64(src))), src[8:], nil
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", snapshot.ErrMalformed, fmt.Sprintf(format, args...))
}

// splitCounted splits an entry that begins with the number of its parts.
func (d *entryDecoder) splitCounted(st snapshot.State, src []byte, yield func(part) bool) error {
	n, k := binary.Uvarint(src)
	if k <= 0 || n > uint64(len(src)-k) {
		return malformed("the element count is invalid or exceeds the size of the entry")
	}
	src = src[k:]
	last := int64(0)
	for i := range int(n) {
		p, rest, err := d.nextPart(st, src)
		if err != nil {
			return fmt.Errorf("element %d of %d: %w", i+1, n, err)
		}
		if st.Kind == Slices || st.Kind == EventTimers || st.Kind == ProcessingTimers {
			if now := p.at.UnixMilli(); i > 0 && now <= last {
				return malformed("times are not ascending")
			}
			last = p.at.UnixMilli()
		}
		p.index, src = i, rest
		if !yield(p) {
			return nil
		}
	}
	if len(src) > 0 {
		return malformed("%d bytes follow the last of %d elements", len(src), n)
	}
	return nil
}

// nextPart reads the first part of src.
func (d *entryDecoder) nextPart(st snapshot.State, src []byte) (p part, rest []byte, err error) {
	switch {
	case st.Kind == EventTimers || st.Kind == ProcessingTimers:
		p.at, rest, err = takeTime(src)
		return p, rest, err
	case st.Kind == Slices:
		if p.at, src, err = takeTime(src); err != nil {
			return p, nil, err
		}
	case st.TTL:
		if p.accessed, src, err = takeTime(src); err != nil {
			return p, nil, err
		}
	}
	if st.Kind == Map {
		if p.key, src, err = snapshot.Item(src, st.Key.Size); err != nil {
			return p, nil, fmt.Errorf("%w: key: %w", snapshot.ErrMalformed, err)
		}
	}
	if p.value, rest, err = snapshot.Item(src, d.size); err != nil {
		return p, nil, fmt.Errorf("%w: %w", snapshot.ErrMalformed, err)
	}
	p.value = slices.Clip(p.value)
	return p, rest, nil
}
