package agg

// This file implements accschema.Describer for the aggregators that keep a user's type in a []byte.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
)

// uncheckedNote returns the warning for values that a snapshot holds without a schema. Such values
// are always converted, so that the schema of the next snapshot is true of each value.
func uncheckedNote(t reflect.Type) []change.Note {
	return []change.Note{change.Warning.Notef("the snapshot has no schema for %v, so the type cannot be checked; "+
		"if its fields have changed, the values are wrong: restore with the old type first, and change it after the next snapshot", t)}
}

// recordConversion appends a stored record in the current format. revised is the record's mark.
type recordConversion func(dst, src []byte, revised bool) ([]byte, error)

// recordSchema describes records of type t.
func recordSchema(f codec.Format, t reflect.Type, revised bool) accschema.Schema {
	return accschema.Schema{Records: f, Members: schema.JSONMembers(f.ID, t), Revised: revised}
}

// storedSchema describes records that have a codec of state.
func storedSchema(c *anycodec.Codec) accschema.Schema {
	s := recordSchema(c.Format, c.Values, false)
	if c.Replaced != nil {
		s.Replaced = new(storedSchema(c.Replaced))
	}
	return s
}

func (r recordCodec[T]) schema() accschema.Schema {
	s := recordSchema(r.Format(), reflect.TypeFor[T](), r.revised())
	if stored, ok := r.Codec.(storedCodec[T]); ok {
		s.Replaced = storedSchema(stored.c).Replaced
	}
	return s
}

// resolveRecords returns the codec that reads the stored records.
func resolveRecords[T any](c codec.Codec[T], stored accschema.Schema) (codec.Codec[T], []change.Note, error) {
	old, notes, err := resolve(c, stored.Records)
	f := c.Format()
	return old, schema.AppendJSONNotes(notes, schema.JSONChange{
		From:   stored.Records.ID,
		To:     f.ID,
		Form:   schema.FormOf(f.Schema),
		Same:   stored.Records == f,
		Stored: stored.Members,
		Type:   reflect.TypeFor[T](),
	}), err
}

// from returns the conversion of the stored records, or nil if they need no conversion. id names their
// codec in the stored Kind.
func (r recordCodec[T]) from(stored accschema.Schema, id string) (convert recordConversion, notes []change.Note, err error) {
	if stored.Records == (codec.Format{}) && id != r.id() {
		if stored.Records, err = formatInKind(id); err != nil {
			return nil, nil, err
		}
	}
	decode, notes := r.decode, uncheckedNote(reflect.TypeFor[T]())
	if stored.Records != (codec.Format{}) {
		var old codec.Codec[T]
		if old, notes, err = resolveRecords(r.Codec, stored); err != nil {
			return nil, nil, fmt.Errorf("its records: %w; give the aggregator a codec from codec.Migrate, or restore with the old type", err)
		}
		if stored.Records == r.Format() {
			return nil, notes, nil
		}
		decode = func(src []byte, _ bool) (T, error) { return readback.Decode(old, bytes.Clone(src)) }
		if _, ok := r.Codec.(codec.Resolver[T]); ok {
			notes = append(notes, change.Info.Notef("the codec of its records converts them from %s", stored.Records.Describe()))
		}
	}
	return func(dst, src []byte, revised bool) ([]byte, error) {
		v, err := decode(src, revised)
		if err != nil {
			return dst, fmt.Errorf("decode a record of the accumulator: %w; restore with the record type and the codec that stored it", err)
		}
		return r.Append(dst, v)
	}, notes, nil
}

func (r encoded[T]) AccumulatorSchema() accschema.Schema {
	return r.codec.schema()
}

func (r encoded[T]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	convert, notes, err := r.codec.from(stored, strings.TrimSuffix(strings.TrimPrefix(stored.Kind, "reduce("), ")"))
	if convert == nil {
		return entry.Conversion{Notes: notes}, err
	}
	return entry.Conversion{Notes: notes, Append: func(dst, src []byte) ([]byte, error) {
		return convertEncoded(append(dst, r.tag()), src, convert)
	}}, nil
}

var errEncoded = errors.New("the accumulator is not a valid encoded record")

// convertEncoded appends the converted record of an accumulator of ReduceEncoded.
func convertEncoded(dst, src []byte, convert recordConversion) ([]byte, error) {
	if src[0] != plainValue && src[0] != revisedValue {
		return dst, errEncoded
	}
	return convert(dst, src[1:], src[0] == revisedValue)
}

func (t *topN[T]) AccumulatorSchema() accschema.Schema {
	return t.codec.schema()
}

func (t *topN[T]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	n, id, err := rankingArguments(stored.Kind)
	if err != nil {
		return entry.Conversion{}, err
	}
	convert, notes, err := t.codec.from(stored, id)
	notes = append(notes, change.RankingLength(n, t.n)...)
	if err != nil || convert == nil && n <= t.n {
		return entry.Conversion{Notes: notes}, err
	}
	return entry.Conversion{Notes: notes, Append: func(dst, src []byte) (_ []byte, err error) {
		if !validTop(src) {
			return dst, accformat.ErrTop
		}
		src = t.trim(src)
		if convert == nil {
			return append(dst, src...), nil
		}
		dst = append(dst, src[:topHeader]...)
		for src = src[topHeader:]; len(src) > 0; src = src[entrySize(src, 0):] {
			at, revised := len(dst), binary.LittleEndian.Uint32(src[8:])&revisedBit != 0
			if dst, err = convert(append(dst, src[:entryHeader]...), src[entryHeader:entrySize(src, 0)], revised); err != nil {
				return dst, err
			}
			t.setLength(dst[at:])
		}
		return dst, nil
	}}, nil
}

func (r *ranking[T]) AccumulatorSchema() (s accschema.Schema) {
	if r.err == nil {
		s = storedSchema(r.codec.c)
	}
	return s
}

// ConvertAccumulator keeps the stored scores. The Kind has a checksum of the records' schema, so it shows
// whether their fields have changed even if the snapshot has no schema.
func (r *ranking[T]) ConvertAccumulator(stored accschema.Schema) (conv entry.Conversion, err error) {
	n, args, err := rankingArguments(stored.Kind)
	if err != nil {
		return conv, err
	}
	_, own, _ := rankingArguments(r.kind)
	switch score, records, _ := strings.Cut(args, ","); {
	case args == own && schema.FormOf(stored.Records.Schema).Exact(): // The Kind does not describe this form.
	case args == own:
		stored.Records = r.codec.c.DefaultFormat()
	case !strings.HasPrefix(own, score+","):
		return conv, fmt.Errorf("the type of the score cannot change from %s; %s", score, change.Rebuild)
	case stored.Records == (codec.Format{}):
		if stored.Records, err = formatInKind(records); err != nil {
			return conv, err
		}
	}
	old, notes, err := resolveRecords(r.codec, stored)
	if err != nil {
		return conv, fmt.Errorf("its records: %w; %s", err, change.Rebuild)
	}
	conv.Notes = append(notes, change.RankingLength(n, r.n)...)
	if args != own || n > r.n || stored.Records != r.codec.Format() {
		conv.Append = func(dst, src []byte) ([]byte, error) {
			list, err := r.reinsert(src, old)
			return append(dst, list...), err
		}
	}
	return conv, nil
}

// reinsert builds a new list of the stored records, because their fields determine the order of ties.
func (r *ranking[T]) reinsert(stored accformat.Ranking, old codec.Codec[T]) (accformat.Ranking, error) {
	entries, err := stored.Entries()
	if err != nil {
		return nil, err
	}
	list, _ := accformat.OpenRanking(nil) // An empty accumulator is valid.
	list.Skip(stored.Skipped())
	f := r.frame()
	defer f.release()
	for _, e := range entries {
		if f.candidate, err = readback.Decode(old, e.Record); err != nil {
			return nil, err
		}
		if f.buf, err = r.codec.Append(f.buf[:0], f.candidate); err != nil {
			return nil, err
		}
		f.fresh = true // The new codec may omit a field that the old codec has stored.
		at, ok, err := list.Position(r.n, e.Score, f)
		if err != nil {
			return nil, err
		}
		if ok {
			list = list.Insert(r.n, at, e.Score, f.buf)
		}
	}
	return list, nil
}

func (a *fieldsAggregator[In, R]) AccumulatorSchema() accschema.Schema {
	return a.set.nested().schema()
}

func (a *fieldsAggregator[In, R]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	return a.set.conversion(stored)
}

func (p *pair[In, AccA, OutA, AccB, OutB]) nested() nestedList {
	return nestedList{p.left.part, p.right.part}
}

func (p *pair[In, AccA, OutA, AccB, OutB]) AccumulatorSchema() accschema.Schema {
	return p.nested().schema()
}

func (p *pair[In, AccA, OutA, AccB, OutB]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	return p.nested().pairConversion(stored, p.Kind(), false)
}

func (p *swapped[In, AccB, OutB, AccA, OutA]) ConvertAccumulator(stored accschema.Schema) (entry.Conversion, error) {
	return p.nested().pairConversion(stored, p.Kind(), true)
}
