// Package gotype is the layer of reflection on users' types.
//
//   - alias: copies of values that point into the memory of the engine.
//   - deepcopy: copies of records, for the branches of a job.
//   - dump: any value as one line of text, for dead letters and messages.
//   - erased: values and slices of a type, for code without type parameters.
//   - identical: whether two values have the same contents.
//   - jsonfields: the names of fields in JSON, and the fields that a document misses by mistake.
//   - marshaler: whether the marshaling methods of a type describe the whole value.
//   - tiebreak: an order of the values of any type.
//   - typewalk: a type as a graph of offsets, from which codecs compile their plans; calls of the Protobuf runtime.
package gotype
