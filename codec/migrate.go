package codec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/encoding/schema"
)

// Migrate returns a codec of New that also reads values written by a codec of Old: it decodes an
// Old and calls convert. Use it for changes that the rules of Resolve do not cover, such as a split
// field, a new unit or a new meaning. For keyed state, state.Migrate does the same and keeps values
// in their faster default encoding.
//
// A nil codec means the default codec of its type (For). Values stored in the format of to are read
// unchanged, and values stored in the format of from are converted. from may itself be a result of
// Migrate, so that a restore can skip versions:
//
//	v2, err := codec.Migrate(nil, nil, func(v1 AccountV1) (AccountV2, error) { … })
//	v3, err := codec.Migrate(nil, v2, func(v2 AccountV2) (Account, error) { … })
//
// The names of Go types are ignored. Any other stored format is resolved by to if to is clearly the
// closest match, and is otherwise rejected. Migrate returns an error if the formats of to and from
// are indistinguishable: rename a field, or give the new codec a Format with another Version.
//
// convert must depend only on its argument. If it returns an error, the restore fails. Keys cannot
// be migrated, because a key's encoding determines its key group.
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
		return nil, fmt.Errorf("migrate: old and new values are both stored as %s, so a restore cannot distinguish them: rename a field, or give the new codec a Format with another Version", to.Format().Describe())
	}
	return migrating[Old, New]{to, from, convert}, nil
}

type migrating[Old, New any] struct {
	Codec[New]
	from    Codec[Old]
	convert func(Old) (New, error)
}

// differences compares a stored format with each format that c reads, newest first.
func differences[T any](c Codec[T], stored Format) []*schema.Difference {
	if m, ok := c.(interface {
		Differences(Format) []*schema.Difference
	}); ok {
		return m.Differences(stored)
	}
	if lossy := lossyFor(c, stored); lossy != nil {
		return []*schema.Difference{differences(lossy, stored)[0].Former()}
	}
	return []*schema.Difference{difference(stored, c.Format(), reflect.TypeFor[T]())}
}

func difference(stored, wanted Format, t reflect.Type) *schema.Difference {
	if other := formReader(t, stored, wanted); other != nil {
		wanted = other.format
	}
	if wanted == stored {
		return &schema.Difference{}
	}
	from, to, err := parseSchemas(stored, wanted, t)
	if err != nil {
		return nil
	}
	return schema.Compare(from, to)
}

// Differences implements differences for a migrating codec. It is exported for package state, whose
// migrations can build on this codec.
func (m migrating[Old, New]) Differences(stored Format) []*schema.Difference {
	return append(differences(m.Codec, stored), differences(m.from, stored)...)
}

// Lossy calls the new codec's Lossy method.
func (m migrating[Old, New]) Lossy() Codec[New] { return lossyOf(m.Codec) }

// LossyFor calls the new codec's LossyFor method.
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
		return m.convertingFrom(old), nil
	}
	old, err := Resolve(m.from, stored)
	if err != nil {
		return nil, err
	}
	return m.convertingFrom(old), nil
}

func (m migrating[Old, New]) convertingFrom(old Codec[Old]) Codec[New] {
	return &withDecoder[New]{m.Codec, func(src []byte) (v New, err error) {
		was, err := readback.Decode(old, src)
		if err != nil {
			return v, err
		}
		if v, err = m.convert(was); err != nil {
			return v, fmt.Errorf("migrate a %T to a %T: %w", was, v, err)
		}
		return v, nil
	}, append(change.NotesOf(old), change.Migrated.Notef("it is migrated from %v", reflect.TypeFor[Old]()))}
}
