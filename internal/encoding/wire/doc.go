// Package wire encodes records for another process of the same program. The encoding keeps every
// field, needs no schema and is never stored, so it may change with any build.
//
// [Compile] builds a plan once per type. A plan works on a column of values: it writes one field of
// all values, then the next field. Parts without pointers are copied in their memory layout, except
// for the high bytes that all 64-bit words of a column share. That is valid between amd64 and arm64,
// which have the same byte order, sizes and alignments.
// [Codec.Signature] includes all three, so processes that differ in one of them notice it.
//
// A type travels in the first of these ways that applies:
//
//  1. by its [Custom] codec;
//  2. by a rule of this package, for times and time zones;
//  3. part by part, unexported fields included, if all parts can travel, which the oneofs of a
//     generated Protobuf message can;
//  4. by its own binary marshaler, or else its own text marshaler.
//
// Marshalers come last because they may omit what their author did not need.
package wire
