package stream

import (
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/state"
)

// RecordCodec sets the codec with which an operator stores records of type T, for example the
// records that a join buffers. The default is that of state.ValueIn. An operator that stores two
// types takes the option once for each.
func RecordCodec[T any](c codec.Codec[T]) Option {
	return option(declare.StoredRecords{Records: reflect.TypeFor[T](), State: state.Codec(c), Codec: anycodec.Of(c).InState()}.Option("RecordCodec"))
}

// MigrateRecords lets an operator that stores records of type New restore records that were stored
// as Old. The rules of state.Migrate apply: several options form a chain that ends in the current
// type.
func MigrateRecords[Old, New any](convert func(Old) (New, error), old ...codec.Codec[Old]) Option {
	r := declare.StoredRecords{Records: reflect.TypeFor[New](), Old: reflect.TypeFor[Old](), State: state.Migrate(convert, old...)}
	return option(r.Option("MigrateRecords"))
}
