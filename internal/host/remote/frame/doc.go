// Package frame defines the protocol between a Weir child process and the host that has started
// it. The Flink shim implements the same protocol in Java. Nothing here is stored, but see [Version].
//
// A frame is a big-endian uint32, which is the length of the rest, a [Type] in one byte, and a body.
// A body is a sequence of fields: an integer is a big-endian int64, and a string is its length as an
// integer and then its bytes. The constants of Type list the fields. Only an [Element] has a layout
// of its own.
//
// # Flow control
//
// Both ends always read their socket, so no frame waits behind records. Element frames need credit,
// in bytes of their bodies. A sender starts with [InitialCredit] and may send while its balance is
// positive. The receiver grants credit as it consumes elements; see [Window].
package frame
