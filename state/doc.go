// Package state provides typed handles on the state that a function keeps per key or per subtask.
//
// Most functions need only [ValueIn], [ListIn] or [MapIn], perhaps with a [TTL], and [EventTimers]
// or [ProcessingTimers]. [ReducingIn] and [AggregatingIn] fold values as they are added.
// [OperatorListIn], [UnionListIn] and [BroadcastIn] declare state that has no key. [RawIn] and
// [KeyedRawIn] store bytes that the function encodes itself.
//
// A function's constructor takes a [Registry] and declares its state there:
//
//	type dedupe struct{ seen state.Value[bool] }
//
//	func newDedupe(r *state.Registry) *dedupe {
//		return &dedupe{seen: state.ValueIn[bool](r, "seen", state.TTL(24*time.Hour))}
//	}
//
// Handles of keyed state are scoped to the current key, which the engine sets before each record
// and each timer. They copy values in and out: the caller may keep a returned value and may modify
// an argument after the call. Use a handle only on the goroutine that calls the function. The
// methods of a handle that was never declared panic.
//
// # How values are stored
//
// The representation of a type is chosen once, when the state is declared:
//
//   - Numbers, bools, and arrays and structs of them of at most 48 bytes are stored in the key's
//     entry. Reading or writing them is a plain memory access.
//   - Strings, byte slices, and larger arrays and structs without pointers are stored outside the
//     entry, except that short strings fit into it.
//   - All other types (slices, maps, pointers, and structs that contain them) are encoded on every
//     write and decoded on every read, field by field or with the [Codec] option. So
//     are integer types that have MarshalText and UnmarshalText, and types that contain them, so
//     that an enumeration is stored by name.
//
// JSON tags do not change a stored value, and neither does a marshaling method that lacks its inverse.
// docs/reference/state-types.md has the rules for nil, time zones and hidden fields.
//
// A nil []byte is stored as an empty slice. Nil pointers are rejected with [ErrNil].
//
// # Changing the type of a state
//
// A snapshot records the format of each state, and a restore converts it to the declared format.
// Structs may gain, lose, reorder and rename fields, and numbers may become wider (see
// codec.Resolve). [Migrate] handles all other changes. If a state cannot be converted, the restore
// fails with an error that names both formats.
package state
