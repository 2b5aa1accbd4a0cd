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
	return storedRecords{records: reflect.TypeFor[T](), option: state.Codec(c)}.named("RecordCodec")
}

// MigrateRecords lets an operator that stores records of type New restore records that were stored
// as Old. The rules of state.Migrate apply: several options form a chain that ends in the current
// type.
func MigrateRecords[Old, New any](convert func(Old) (New, error), old ...codec.Codec[Old]) Option {
	return storedRecords{reflect.TypeFor[New](), reflect.TypeFor[Old](), state.Migrate(convert, old...)}.named("MigrateRecords")
}

// storedRecords is the value of an option for the state that holds records of one type.
type storedRecords struct {
	// old is the type from which a migration converts, and nil for a codec.
	records, old reflect.Type
	option       state.Option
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
	var opts []state.Option
	for chain := []reflect.Type{records}; len(chain) > 0; chain = chain[1:] {
		for _, v := range s.takeIf(func(o specificOption) bool {
			r, ok := o.value.(storedRecords)
			return ok && r.records == chain[0] && (r.old != nil || r.records == records)
		}) {
			r := v.(storedRecords)
			if opts = append(opts, r.option); r.old != nil {
				chain = append(chain, r.old)
			}
		}
	}
	if s.stored == nil {
		s.stored = map[reflect.Type][]state.Option{}
	}
	s.stored[records] = slices.Clip(opts)
	return s.stored[records]
}
