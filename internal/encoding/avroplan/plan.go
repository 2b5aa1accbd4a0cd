// Package avroplan encodes and decodes Go values as Avro through offsets that are
// computed once per type.
//
// A plan is only a fast path for one of the two reference encoders of package
// codec. It either gives the result of the reference or reports false, and the
// caller then uses the reference. A plan therefore has no errors of its own, and
// declines everything unusual: invalid input, lists in several blocks, very deep
// values. The tests that compare plans with the references are in package codec.
//
// Packed is a variant of a plan for values that stay in memory. It replaces the parts that are costly in
// Avro, and converts them back for snapshots.
//
// The address of a value never escapes, so the caller can keep it on the stack.
// For this reason a plan is a list of steps and not a tree of function values.
//
// # Invariants
//
// The compiler cannot check these rules, and a violation corrupts memory.
//
//   - The address given to a program points to a value of exactly program.typ. Offsets and
//     operations come from that type, never from the input.
//   - The target of decoding is zero, because a step stores nothing for an empty string or a null.
//   - Pointers, strings and slices are stored through typed pointers, never copied as bytes, so the
//     garbage collector sees each store.
//   - The collector does not scan the arena. A part whose program has hasPointers set is allocated
//     with its own type.
//   - A count from the input is compared with the remaining bytes before memory is allocated.
//   - A marshaler may keep its receiver, so it never receives an address on the stack; see onHeap.
//   - A decoded value shares no bytes with the input or with another value.
package avroplan

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/marshaler"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Plan encodes and decodes the values of one type. It is safe for concurrent use.
type Plan struct {
	root  *program
	rules rules
	// onHeap is true if a marshaler receives an address within the root value. The plan then
	// works on a copy on the heap.
	onHeap bool
}

// program is the steps for one type. The fields of nested structs are inlined.
type program struct {
	steps       []step
	typ         reflect.Type
	size        uintptr
	hasPointers bool
	// minBytes is a lower bound of the length of an encoded value.
	minBytes int
	// measured is the number of steps up to the last one that may use the arena.
	measured int
}

// step encodes or decodes the part of a value at an offset.
type step struct {
	op     op
	offset uintptr
	typ    reflect.Type
	// length is the length of an array.
	length int
	// elem is for the target of a pointer, the element of a list or the value of a map.
	elem *program
	// key is for the key of a map.
	key *program
	// levels is at least the depth that a reference counts from the start of the program to elem.
	levels int
	// ambiguous is true for a pointer to a slice or a map that the library may write as another
	// branch of the union.
	ambiguous bool
	// zeroIsEmpty is as in exact.Part.
	zeroIsEmpty bool
	// packs is true if the part may be packed; see Packed.
	packs bool
	// zero is the value that is written for a nil opTarget. If it is nil, the plan declines.
	zero unsafe.Pointer
	// message is set for opMessage.
	message *typewalk.Message
	// native selects the code for a map type that needs no reflection.
	native typewalk.NativeMap
	// entries provides the variables of a map step.
	entries typewalk.MapEntries
}

type op uint8

const (
	opInt64 op = iota // also a uint64 that is stored as the long with the same bits
	opString
	opBool
	opInt8
	opInt16
	opInt32
	opUint8
	opUint16
	opUint32
	opUint63 // a uint64 that must not exceed the largest long
	opFloat32
	opFloat64
	opBytes
	opFixed
	opTime
	opExactTime // a time in the row form
	opZonedTime // a time in an exact form
	opLongs     // a slice of opInt64
	opSlice
	opArray
	opMap
	opOptional // a pointer as a union with null
	opTarget   // a pointer that adds no bytes: embedded, or the target of another pointer
	opNilable  // a slice or a map as a union with null; elem is for the same value
	opAppendText
	opText
	opBinary
	opJSON
	opMessage
)

// maxDepth is well below the depth at which the references report an error.
const maxDepth = 500

// Append appends the encoding of the value at v. If it reports false, the caller must
// discard the returned slice.
func (p *Plan) Append(dst []byte, v unsafe.Pointer) ([]byte, bool) {
	if p.onHeap {
		own := reflect.New(p.root.typ)
		own.Elem().Set(typewalk.ValueAt(p.root.typ, v))
		v = own.UnsafePointer()
	}
	return p.root.write(dst, v, 0)
}

// Decode decodes exactly src into the zero value at v, which does not alias src
// afterwards. If it reports false, the caller must discard the value.
func (p *Plan) Decode(src []byte, v unsafe.Pointer) bool {
	return p.DecodeFrom(marshaler.Stored, src, v)
}

// DecodeFrom is Decode for bytes that need not be stored ones.
func (p *Plan) DecodeFrom(from marshaler.Origin, src []byte, v unsafe.Pointer) bool {
	r := reader{src: src, from: from}
	r.measure(p.root, 0, 0, true)
	if !p.onHeap {
		return r.read(p.root, 0, v, 0) == len(src)
	}
	return r.readOnHeap(p.root, v) == len(src)
}

// readOnHeap decodes the root value on the heap and copies it to v.
func (r *reader) readOnHeap(root *program, v unsafe.Pointer) int {
	own := reflect.New(root.typ)
	end := r.read(root, 0, own.UnsafePointer(), 0)
	typewalk.ValueAt(root.typ, v).Set(own.Elem())
	return end
}
