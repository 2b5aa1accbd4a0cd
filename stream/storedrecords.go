package stream

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/state"
)

// RecordCodec sets the codec with which an operator stores records of type T, for example the
// records that a join buffers. The default is that of state.ValueIn. An operator that stores two
// types takes the option once for each.
func RecordCodec[T any](c codec.Codec[T]) Option {
	return storedRecords{records: reflect.TypeFor[T](), option: state.Codec(c), codec: c}.named("RecordCodec")
}

// MigrateRecords lets an operator that stores records of type New restore records that were stored
// as Old. The rules of state.Migrate apply: several options form a chain that ends in the current
// type.
func MigrateRecords[Old, New any](convert func(Old) (New, error), old ...codec.Codec[Old]) Option {
	return storedRecords{reflect.TypeFor[New](), reflect.TypeFor[Old](), state.Migrate(convert, old...), nil}.named("MigrateRecords")
}

// storedRecords is the value of an option for the state that holds records of one type.
type storedRecords struct {
	// old is the type from which a migration converts, and nil for a codec.
	records, old reflect.Type
	option       state.Option
	codec        any
}

func (r storedRecords) named(name string) Option {
	return specificOption{name: name, owners: fmt.Sprintf("operators that store records of type %v", r.records), value: r}
}

// recordOptions takes the options RecordCodec and MigrateRecords for a type of records, and returns
// them as the options of a state whose values have that type. It may be called again for a type.
func (s *settings) recordOptions(records reflect.Type) []state.Option {
	if opts, ok := s.stored[records]; ok {
		return opts
	}
	if s.stored == nil {
		s.stored, s.codecs = map[reflect.Type][]state.Option{}, map[reflect.Type]any{}
	}
	var opts []state.Option
	for chain := []reflect.Type{records}; len(chain) > 0; chain = chain[1:] {
		for _, v := range s.takeIf(func(o specificOption) bool {
			r, ok := o.value.(storedRecords)
			return ok && r.records == chain[0] && (r.old != nil || r.records == records)
		}) {
			r := v.(storedRecords)
			if opts = append(opts, r.option); r.old != nil {
				chain = append(chain, r.old)
			} else {
				s.codecs[records] = r.codec
			}
		}
	}
	s.stored[records] = slices.Clip(opts)
	return s.stored[records]
}

// checkStoredFields returns an error if c would misread the stored values of a source. Avro has no
// field names in its bytes, so each value must decode alike with and without the stored schema.
// Other codecs are responsible for their own older versions.
func checkStoredFields[T any](what string, c codec.Codec[T], stored *codec.Format, values ...[]byte) error {
	if stored == nil || stored.ID != "avro" || c.Format().ID != "avro" || *stored == c.Format() {
		return nil
	}
	resolved, err := codec.Resolve(c, *stored)
	misread := func(data []byte) bool {
		want, wantErr := resolved.Decode(data)
		got, gotErr := c.Decode(data)
		return wantErr != nil || gotErr != nil || !reflect.DeepEqual(got, want)
	}
	if len(values) == 0 || err == nil && !slices.ContainsFunc(values, misread) {
		return nil
	}
	return fmt.Errorf("%w: the type of its %s has changed from %s to %s: keep the stored fields and their order (tag a renamed field avro:\"New,alias=Old\"), or give the source a new id",
		state.ErrIncompatible, what, stored.Describe(), c.Format().Describe())
}
