package state

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
)

// Migrate lets a state restore values that were stored as a different type. convert turns a stored
// Old into a New. New is the type of the state's values, list elements, map values or accumulators.
// Use Migrate for changes that the automatic rules (see codec.Resolve) do not cover, such as a
// different unit, a split field or a new meaning. For an aggregating state, the aggregator may
// change too.
//
// A snapshot that already holds New values is restored unchanged, so the option can stay for as
// long as snapshots with Old values exist. Several Migrate options form a chain and may be given in
// any order:
//
//	state.ValueIn[Account](r, "account",
//		state.Migrate(func(v AccountV1) (AccountV2, error) { … }),
//		state.Migrate(func(v AccountV2) (Account, error) { … }))
//
// The stored type is recognized by its fields, not by its Go name, so Old must have exactly the
// stored fields. A snapshot that matches none of the types is read as the newest type if that is
// clearly the closest match, and rejected otherwise. Two types with the same stored format are
// rejected when the job is built, because a restore could not tell them apart; rename a field of
// one of them. Accumulator types may have the same format. They are then converted only if the
// aggregator's Kind has changed.
//
// old is the codec that stored Old, if it was not the default. convert must depend only on its
// argument. An error from convert fails the restore. Keys, including map keys, cannot be migrated,
// because they determine where state is stored.
func Migrate[Old, New any](convert func(Old) (New, error), old ...codec.Codec[Old]) Option {
	return func(target *options) {
		o := target.core()
		if convert == nil {
			o.Err = errors.New("the function given to Migrate is nil")
			return
		}
		m := &cell.Migration{Old: anycodec.TypeOf[Old](), To: reflect.TypeFor[New](), Convert: func(from, to erased.Ref) (err error) {
			*erased.As[New](to), err = convert(*erased.As[Old](from))
			return err
		}}
		if len(old) > 0 {
			m.Codec = anycodec.Of(old[0]).InState()
		}
		o.Migrations = append(o.Migrations, m)
	}
}
