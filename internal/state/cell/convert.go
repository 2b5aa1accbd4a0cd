package cell

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Conversion converts one stored value to the declared format.
type Conversion struct {
	// Size is the size of stored values in bytes, or 0 if it varies.
	Size int
	// Append is nil if the bytes are the same.
	Append func(dst, src []byte) ([]byte, error)
	Notes  []change.Note
}

// From returns the conversion from the stored format to the format of f. chain holds the user's
// migrations.
func (f *Representation) From(stored codec.Format, chain Migrations) (Conversion, error) {
	if isFormat(stored, f.Place.Format) {
		return Conversion{Size: f.Place.Format.Size}, nil
	}
	if f.refusesRowForm != nil && schema.IsRow(stored.Schema) {
		return Conversion{}, f.refusesRowForm
	}
	t := f.Type.Reflect
	m := chain.last(t)
	if m == nil {
		return f.resolved(stored)
	}
	own := f.differences(stored)
	nearest, err := schema.Nearest(stored.ID, append(own, chain.differences(t, stored)...))
	if err != nil {
		return Conversion{}, err
	}
	if nearest >= len(own) {
		return f.migrated(stored, m, chain)
	}
	c, err := f.resolved(stored)
	if err == nil {
		return c, nil
	}
	c, merr := f.migrated(stored, m, chain)
	if merr != nil {
		return Conversion{}, fmt.Errorf("%w; migration failed too: %w", err, merr)
	}
	return c, nil
}

// resolved is like From, but ignores the user's migrations.
func (f *Representation) resolved(stored codec.Format) (Conversion, error) {
	// The codec of an exact form knows how to read all other forms.
	form := schema.FormOf(f.Place.Format.Schema)
	entersExact := form.Exact() && form != schema.FormOf(stored.Schema)
	if other := f.otherForm(stored); other != nil && !entersExact {
		return f.fromOtherForm(other, stored)
	}
	if f.Codec != nil {
		if _, lossy := f.Codec.LossyFormat(stored); lossy || entersExact || f.Codec.OwnRules {
			c, err := f.throughCodec(stored)
			if err == nil && lossy && !f.Codec.OwnRules {
				c.Notes = append(c.Notes, change.Note{Text: lossyNote})
			}
			return c, err
		}
	}
	if stored.ID == "json" && stored.Version == 1 {
		return f.through(0, f.Type.ExactJSON()), nil
	}
	from, to, err := parseSchemas(stored, f.Place.Format)
	if err != nil {
		return Conversion{}, err
	}
	if from.Known() && f.Place.Format.ID == "json" {
		return f.throughCodec(stored)
	}
	if !from.Known() || !to.Known() {
		return Conversion{}, errNoConversion
	}
	conv, err := schema.Convert(from, to.Annotate(f.Type.Reflect), f.freshBytes())
	if err != nil {
		return Conversion{}, err
	}
	c := Conversion{Size: from.Size(), Notes: conv.Notes}
	if !conv.Same {
		c.Append = conv.Append
	}
	return c, nil
}

// throughCodec converts with codec.Resolve.
func (f *Representation) throughCodec(stored codec.Format) (Conversion, error) {
	coder := f.Codec
	if f.fresh != nil && coder.WithFresh != nil {
		coder = coder.WithFresh(f.freshValue())
	}
	decode, notes, err := coder.Resolve(stored)
	if err != nil {
		return Conversion{}, err
	}
	c := f.through(sizeOf(stored, f.Place.Format), decode)
	c.Notes = notes
	return c, nil
}

const lossyNote = "an earlier release stored only a part of each value, because its type embeds a field; the fields that it lost are zero"

var errNoConversion = errors.New("no conversion rule applies to these formats")

// isFormat reports whether the stored format equals the wanted format. A stored size of 0 matches
// any size, because the formats of lists and maps omit the element size.
func isFormat(stored, wanted codec.Format) bool {
	return entry.SameFormat(stored, wanted) && (stored.Size == 0 || stored.Size == wanted.Size)
}

// parseSchemas parses the schemas of two formats.
func parseSchemas(stored, wanted codec.Format) (from, to *schema.Schema, err error) {
	if stored.ID == wanted.ID && stored.Size == 0 {
		stored.Size = wanted.Size
	}
	if from, err = schema.Parse(stored.ID, stored.Version, stored.Schema, stored.Size); err == nil {
		to, err = schema.Parse(wanted.ID, wanted.Version, wanted.Schema, wanted.Size)
	}
	return from, to, err
}

// sizeOf returns the size of values that were stored by a custom codec.
func sizeOf(stored, wanted codec.Format) int {
	tree, err := schema.Parse(stored.ID, stored.Version, stored.Schema, stored.Size)
	switch {
	case err == nil && tree.Known():
		return tree.Size()
	case stored.ID == wanted.ID:
		return wanted.Size
	case err == nil: // The formats of lists and maps omit the size, but the id of a time implies it.
		return tree.Size()
	}
	return stored.Size
}

// freshBytes returns the encoding of an empty accumulator, which supplies the values of fields that
// the snapshot lacks. It returns nil for other values.
func (f *Representation) freshBytes() []byte {
	if f.fresh == nil || f.Place.Class == Bytes {
		return nil
	}
	b, _ := f.canonical(f.freshValue()) // A value without an encoding, such as a nil pointer, supplies no fields.
	return slices.Clone(b)
}

func (f *Representation) freshValue() erased.Ref {
	v := f.Type.New()
	f.fresh(v)
	return v
}

// through converts by decoding and encoding again.
func (f *Representation) through(size int, decode anycodec.Decoder) Conversion {
	return Conversion{Size: size, Append: func(dst, src []byte) ([]byte, error) {
		v := f.Type.New()
		if err := decode(src, v); err != nil {
			return dst, err
		}
		b, err := f.canonical(v)
		return append(dst, b...), err
	}}
}

// decoderAfter returns the decoder of the values that c converts to the format of f.
func (f *Representation) decoderAfter(c Conversion) anycodec.Decoder {
	var b []byte
	return func(src []byte, v erased.Ref) (err error) {
		if c.Append != nil {
			if b, err = c.Append(b[:0], src); err != nil {
				return err
			}
			src = b
		}
		return f.DecodeCanonical(src, nil, v)
	}
}

var errMapKey = errors.New("the keys of a map cannot change their type")

// sameKeys reports whether map keys have the same encoding in both formats. The type name in the
// schema may differ.
func sameKeys(stored, wanted codec.Format) bool {
	if keygroup.CompatibleKeys(stored, wanted) {
		return true
	}
	if stored.ID != wanted.ID || stored.Version != wanted.Version {
		return false
	}
	from, err := schema.Parse(stored.ID, stored.Version, stored.Schema, stored.Size)
	if err != nil || !from.Known() {
		return false
	}
	to, err := schema.Parse(wanted.ID, wanted.Version, wanted.Schema, wanted.Size)
	if err != nil || !to.Known() {
		return false
	}
	conv, err := schema.Convert(from, to, nil)
	return err == nil && conv.Same
}

// convert is entry.Field.Convert.
func (c *Single) convert(stored snapshot.State) (entry.Conversion, error) {
	return c.convertBy(c.accumulator, stored)
}

// convertBy is convert with a function that has the contract of Representation.accumulator.
func (c *Single) convertBy(from func(codec.Format, bool, Migrations) (Conversion, error), stored snapshot.State) (entry.Conversion, error) {
	format := stored.Format
	if stored.TTL && format.Size > 0 {
		format.Size -= timeSize
	}
	conv, err := from(format, stored.Detail == c.Field.Detail, c.migrations)
	return conv.field(stored.TTL, conv.Append), err
}

// accumulator is like From, for an accumulator. same is true if an aggregator of the same Kind
// stored it.
func (f *Representation) accumulator(stored codec.Format, same bool, chain Migrations) (Conversion, error) {
	if stored.ID == "bytes" {
		stored.Schema = "" // A migration receives the bytes, whatever they contain.
	}
	if same {
		return f.From(stored, chain)
	}
	t := f.Type.Reflect
	old := chain.differences(t, stored)
	// The current type may have the same format as an old type. The Kind distinguishes those two,
	// but it cannot distinguish two old types.
	if i := slices.IndexFunc(old, (*schema.Difference).IsEmpty); i < 0 {
		own := f.differences(stored)
		nearest, err := schema.Nearest(stored.ID, append(own, old...))
		if err != nil && len(old) > 0 {
			return Conversion{}, fmt.Errorf("%w without a migration: %w", accschema.ErrOtherAggregator, err)
		}
		if nearest < len(own) {
			return Conversion{}, accschema.ErrOtherAggregator
		}
	} else if slices.ContainsFunc(old[i+1:], (*schema.Difference).IsEmpty) {
		return Conversion{}, errAmbiguousMigrations
	}
	return f.migrated(stored, chain.last(t), chain)
}

var errAmbiguousMigrations = errors.New("several old types of its migrations have the same stored format: keep only the migration from the type that wrote the snapshot")

// field builds the conversion of a whole field from c. If timed is true, the time of last access is
// copied and each receives the bytes after it.
func (c Conversion) field(timed bool, each func(dst, src []byte) ([]byte, error)) entry.Conversion {
	if c.Append == nil {
		return entry.Conversion{Notes: c.Notes}
	}
	return entry.Conversion{Notes: c.Notes, Append: func(dst, src []byte) ([]byte, error) {
		if timed {
			if len(src) < timeSize {
				return dst, errTruncated
			}
			dst, src = append(dst, src[:timeSize]...), src[timeSize:]
		}
		return each(dst, src)
	}}
}

func (c *List) convert(stored snapshot.State) (entry.Conversion, error) {
	conv, err := c.From(stored.Format, c.migrations)
	if err != nil {
		return entry.Conversion{}, err
	}
	return conv.field(false, func(dst, src []byte) ([]byte, error) {
		return conv.parts(dst, src, stored.TTL, nil, 0, c.Place.Format.Size)
	}), nil
}

func (c *Map[K]) convert(stored snapshot.State) (entry.Conversion, error) {
	keys, err := c.key.From(stored.Key)
	if err != nil {
		return entry.Conversion{}, err
	}
	conv, err := c.From(stored.Format, c.migrations)
	if err != nil {
		return entry.Conversion{}, err
	}
	conv.Notes = slices.Concat(keys.Notes, conv.Notes)
	if keys.Append != nil && conv.Append == nil {
		conv.Append = func(dst, src []byte) ([]byte, error) { return append(dst, src...), nil }
	}
	return conv.field(false, func(dst, src []byte) ([]byte, error) {
		return conv.parts(dst, src, stored.TTL, &keys, c.key.Size, c.Place.Format.Size)
	}), nil
}

// parts converts the elements of a list (keys is nil) or the entries of a map. keySize and size are
// the sizes of the new keys and values, or 0 if they vary.
func (c Conversion) parts(dst, src []byte, timed bool, keys *Conversion, keySize, size int) ([]byte, error) {
	n, src, err := CutCount(src)
	if err != nil {
		return dst, err
	}
	dst = binary.AppendUvarint(dst, uint64(n))
	var converted []byte
	for i := range n {
		if timed {
			if len(src) < timeSize {
				return dst, errTruncated
			}
			dst, src = append(dst, src[:timeSize]...), src[timeSize:]
		}
		var part []byte
		if keys != nil {
			if part, src, err = snapshot.Item(src, keys.Size); err == nil && keys.Append != nil {
				part, err = keys.Append(nil, part)
			}
			if err != nil {
				return dst, err
			}
			dst = snapshot.AppendItem(dst, keySize, part)
		}
		if part, src, err = snapshot.Item(src, c.Size); err != nil {
			return dst, err
		}
		if converted, err = c.Append(converted[:0], part); err != nil {
			return dst, fmt.Errorf("element %d: %w", i, err)
		}
		dst = snapshot.AppendItem(dst, size, converted)
	}
	if len(src) > 0 {
		return dst, fmt.Errorf("%d bytes follow the last element", len(src))
	}
	return dst, nil
}
