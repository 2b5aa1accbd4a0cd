// Package schema implements schema evolution for stored values. It parses the format
// that a snapshot records into a tree (Schema), and converts encoded values from a stored
// schema to a wanted schema. It needs neither the program that wrote a value nor its Go
// types.
//
// Two encodings have such a tree: Avro, and the encoding of package fixed for values
// without pointers. A value in either encoding can be converted to the other. Struct
// fields may be added, removed, reordered and renamed, numbers may be widened, and a
// value may become optional.
//
// # Invariants
//
//   - Convert rejects incompatible schemas before any value is read. Where a schema says
//     too little, as Avro does about integer ranges and array lengths,
//     Conversion.Append checks each value.
//   - A conversion lists the fields that it drops or adds in Conversion.Notes.
//   - A format of unknown structure is Opaque, and compatible only with itself.
//
// # Order of calls
//
// Call Parse or ParseFixed for both formats, and Schema.For on the wanted schema to add
// the aliases and integer ranges of its Go type. Then call Convert once, and
// Conversion.Append for each value. For a type with migrations, first call Compare for
// each version, and Nearest to find the version that stored the value.
//
// In the code, w is the stored (writer's) node and r is the wanted (reader's) node, as in
// Avro's schema resolution.
package schema
