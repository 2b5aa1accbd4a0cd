package codec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/schema"
)

// Migrate returns a codec of New that also reads what a codec of Old has written:
// it decodes an Old and converts it. It is for changes of a type that no rule
// covers, see Resolve: a field that is split, another unit, another meaning. For
// keyed state state.Migrate does the same, and leaves values in their faster
// default form.
//
// A nil codec stands for the default of its type (For). What was written in the
// format of to is read as it is. What was written in that of from is
// converted; from may be a Migrate in turn, so that a state may skip
// versions:
//
//	v2, err := codec.Migrate(nil, nil, func(v1 AccountV1) (AccountV2, error) { … })
//	v3, err := codec.Migrate(nil, v2, func(v2 AccountV2) (Account, error) { … })
//
// The names of Go types do not count, and other formats are resolved by to if
// that is clearly nearest, or refused. Codecs whose formats cannot be told apart are
// refused: rename a field, or give the new codec a Format of another Version.
//
// convert must depend on its argument alone; its error fails the restore. A key
// cannot be migrated: it decides where its state lies.
func Migrate[Old, New any](to Codec[New], from Codec[Old], convert func(Old) (New, error)) (Codec[New], error) {
	if convert == nil {
		return nil, fmt.Errorf("migrate: the function is nil")
	}
	var err error
	if to == nil {
		if to, err = For[New](); err != nil {
			return nil, err
		}
	}
	if from == nil {
		if from, err = For[Old](); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(differences(from, to.Format()), (*schema.Difference).IsEmpty) {
		return nil, fmt.Errorf("migrate: old and new values are both stored as %s, so nothing tells which a snapshot holds: rename a field, or give the new codec a Format of another Version", to.Format().Describe())
	}
	return migrating[Old, New]{to, from, convert}, nil
}

type migrating[Old, New any] struct {
	Codec[New]
	from    Codec[Old]
	convert func(Old) (New, error)
}

// differences compares a format with those that a codec reads, newest first.
func differences[T any](c Codec[T], stored Format) []*schema.Difference {
	if m, ok := c.(interface {
		Differences(Format) []*schema.Difference
	}); ok {
		return m.Differences(stored)
	}
	if lossy := lossyFor(c, stored); lossy != nil {
		return []*schema.Difference{differences(lossy, stored)[0].Former()}
	}
	if c.Format() == stored {
		return []*schema.Difference{{}}
	}
	from, to, err := trees(stored, c.Format(), reflect.TypeFor[T]())
	if err != nil {
		return []*schema.Difference{nil}
	}
	return []*schema.Difference{schema.Differ(from, to)}
}

// Differences is for package state, too, whose migrations may go on from these.
func (m migrating[Old, New]) Differences(stored Format) []*schema.Difference {
	return append(differences(m.Codec, stored), differences(m.from, stored)...)
}

// Lossy forwards fieldwise.Lossy of the new codec.
func (m migrating[Old, New]) Lossy() Codec[New] { return lossyOf(m.Codec) }

// LossyFor forwards fieldwise.LossyFor of the new codec.
func (m migrating[Old, New]) LossyFor(stored Format) Codec[New] { return lossyFor(m.Codec, stored) }

// Resolve implements Resolver.
func (m migrating[Old, New]) Resolve(stored Format) (Codec[New], error) {
	nearest, err := schema.Nearest(stored.ID, m.Differences(stored))
	if err != nil {
		return nil, incompatible(stored, m.Format(), err)
	}
	if nearest < len(differences(m.Codec, stored)) {
		c, err := Resolve(m.Codec, stored)
		if err == nil {
			return c, nil
		}
		old, oldErr := Resolve(m.from, stored)
		if oldErr != nil {
			return nil, fmt.Errorf("%w; nor can it be migrated: %w", err, oldErr)
		}
		return m.reading(old), nil
	}
	old, err := Resolve(m.from, stored)
	if err != nil {
		return nil, err
	}
	return m.reading(old), nil
}

func (m migrating[Old, New]) reading(old Codec[Old]) Codec[New] {
	return reading[New]{m.Codec, func(src []byte) (v New, err error) {
		was, err := old.Decode(src)
		if err != nil {
			return v, err
		}
		if v, err = m.convert(was); err != nil {
			return v, fmt.Errorf("migrate a %T to a %T: %w", was, v, err)
		}
		return v, nil
	}}
}
