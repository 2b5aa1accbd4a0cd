// Package encoding is the layer that turns values into bytes. The public package codec is built on
// it.
//
//   - avroplan: Avro through offsets that are computed once per type.
//   - avrotype: the calls of the Avro library that need a type parameter.
//   - errorcopy: an error as plain data, for JSON and for other processes.
//   - exact: how state stores the types whose default encoding would change a value.
//   - fixed: pointer-free values as little-endian bytes.
//   - jsonplan: JSON through offsets that are computed once per type.
//   - messagejson: the JSON of Protobuf messages.
//   - protoshape: the stored schema of a Protobuf message, and compatibility between two versions of it.
//   - readback: decoding the job's own bytes, which may hold zero values that input may not.
//   - schema: schema evolution of stored values.
//   - timetext: a time of any year as text, with or without its zone.
//   - varint: a bounds-checked reader for the splits and committables of connectors.
//   - wire: records for another process of the same program.
package encoding
