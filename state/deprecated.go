package state

import (
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// CheckFields returns an error unless the stored states of an operator can be restored into fields.
// Each stored state must be declared, with the same kind and a format to which it can be converted.
// The error lists all differences. Registry.Check does the same for a registry.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func CheckFields(operator string, fields []*entry.Field, stored []snapshot.State) error {
	return cell.CheckFields(operator, fields, stored)
}

// Notes returns human-readable notes on a restore that CheckFields accepts, such as which struct
// fields are dropped and which are new.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func Notes(operator string, fields []*entry.Field, stored []snapshot.State) (notes []string) {
	return cell.Notes(operator, fields, stored)
}

// Accumulator returns the conversion of stored accumulators to the type Acc. same is true if an
// aggregator of the same Kind stored them. fresh initializes an empty accumulator. size is the size
// of stored accumulators, or 0 if it varies. conv.Append is nil if no conversion is needed.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func Accumulator[Acc any](stored codec.Format, same bool, fresh func(*Acc), opts ...Option) (size int, conv entry.Conversion, err error) {
	var init func(erased.Ref)
	if fresh != nil {
		init = func(acc erased.Ref) { fresh(erased.As[Acc](acc)) }
	}
	return cell.AccumulatorConversion(anycodec.TypeOf[Acc](), stored, same, init, collect(opts))
}

// CheckMigrations returns an error unless the Migrate options form a chain that ends in T.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func CheckMigrations[T any](opts ...Option) error {
	o := collect(opts)
	if o.Err != nil {
		return o.Err
	}
	return o.Migrations.Check(reflect.TypeFor[T]())
}

// EncodedMapIn declares a map state whose storage the caller implements, and returns the encoding
// of its values. It sets the kind, the value format and the conversion of f; the caller sets the
// rest. The keys must have a fixed size. The options Codec and Migrate apply as they do to MapIn.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func EncodedMapIn[T any](r *Registry, f *entry.Field, opts ...Option) entry.Values[T] {
	return entry.Values[T]{Encoding: cell.NewEncodedMap(r.core(), f, anycodec.TypeOf[T](), collect(opts))}
}

// Redistribute assigns the operator states of the old subtasks to the subtasks of a
// new parallelism.
//
// Deprecated: This is an internal part of the engine, which jobs do not need.
func Redistribute(old [][]snapshot.ListState, parallelism int) [][]snapshot.ListState {
	return snapshot.Redistribute(old, parallelism)
}
