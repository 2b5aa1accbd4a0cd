package jsonplan

import (
	"encoding"
	stdjson "encoding/json"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Plan is the fast path that writes and reads a value as JSON through offsets. It is safe for
// concurrent use.
//
// These invariants keep a plan correct and its memory accesses valid:
//
//   - A plan gives the result of the library or declines. It has no errors of its own.
//   - It declines every document in which jsonfields.Checker finds a mistake.
//   - The address given to a field points to a value of exactly its type. Offsets and kinds come
//     from that type; the input only selects among the fields.
//   - The target of reading is zero, so a pointer, slice, map or interface that is not nil means a repeated
//     member. After a plan declines, the library starts from a zero value.
//   - Only the strings in texts may alias the input, and reader.finish runs before user code receives
//     the value. The bytes of a copied string never change.
//   - Targets of pointers and elements of slices are allocated with their own types, or with types of the
//     same layout, so the garbage collector scans them.
//   - A hook may keep its receiver, so it never receives an address on the stack. A Parser may.
type Plan struct {
	root *field
	// texts holds the offsets of the strings that point into the input until reader.finish runs: the root,
	// or the fields of the root and of its nested structs.
	texts []uintptr
	// onHeap is true if a hook receives an address within the root value. The plan then works on
	// a copy on the heap.
	onHeap bool
	// readOnly is true if the type has an embedded pointer, or an unmarshaler without its marshaler. The library then does
	// all writing.
	readOnly bool
	// dynamic is nil unless the type contains an interface.
	dynamic *dynamic
	// scratch holds empty buffers for reader.scratch.
	scratch sync.Pool
}

// object is the plan of a struct. It includes the fields of embedded structs.
type object struct {
	fields []*field
	// first begins the list of the fields that field.next links.
	first *field
	// lengths has bit n set if some name has n bytes.
	lengths uint64
	// isRecord is true if the object has fields and is the root, or the target of the root's pointers.
	isRecord bool
	// names holds the names of the fields and all similar names.
	names nameFilter
}

// maxDepth is the nesting of pointers, lists and maps beyond which a plan declines.
const maxDepth = 200

// hook identifies the methods that encode and decode a type.
type hook uint8

const (
	noHook hook = iota
	textMethods
	jsonMethods
)

// shortcut identifies the commonest fields, which the loops over the fields of an object handle without further tests.
type shortcut uint8

const (
	noShortcut shortcut = iota
	plainString
	plainInt64
)

// field is the plan of a struct field. Without offset and name it is the plan of a root, an
// element, a key or the target of a pointer.
type field struct {
	offset   uintptr
	kind     reflect.Kind
	shortcut shortcut
	// omits is true if omitEmpty or omitZero is set.
	omits     bool
	omitEmpty bool
	omitZero  zeroTest
	// quoted is true for the tag option string. elem is then the plan of the value within the quotes.
	quoted bool
	// isNumber is true for json.Number.
	isNumber bool
	hook     hook
	// indirect is true for hooks, pointers, lists, maps and interfaces, and if quoted or isNumber is set.
	indirect bool
	next     *field   // in the object
	bit      fieldSet // 0 for a field without a bit of its own
	name     string
	folded   string // by jsonfields.Fold
	member   string // "name":
	nested   *object
	// parse is set for time.Time and for the types of Parsers.
	parse Parser
	// words holds the first 16 bytes of member. masks selects the bytes in use if member is shorter.
	words, masks [2]uint64

	typ  reflect.Type
	size uintptr
	// elem is for the target of a pointer, the element of a list or the value of a map. It is nil
	// for a slice that is written in base64.
	elem *field
	// embedded is the target type of the embedded pointer at offset. elem is then the promoted field within that target.
	embedded reflect.Type
	// dynamic is for an interface.
	dynamic *dynamic
	// key, native and entries are for a map.
	key     *field
	native  typewalk.NativeMap
	entries typewalk.MapEntries
	// known holds the sorted keys of a native map that was written earlier, or nil. It affects only the speed.
	known atomic.Pointer[[]knownKey]
}

var hooks = []reflect.Type{
	reflect.TypeFor[stdjson.Marshaler](), reflect.TypeFor[stdjson.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
}

func (p *object) add(f *field) {
	if p.first == nil {
		p.first = f
	} else {
		p.fields[len(p.fields)-1].next = f
	}
	for i := range min(16, len(f.member)) {
		f.words[i/8] |= uint64(f.member[i]) << (i % 8 * 8)
		f.masks[i/8] |= 0xFF << (i % 8 * 8)
	}
	if len(p.fields) < fieldsWithBit {
		f.bit = 1 << len(p.fields)
	}
	f.folded = jsonfields.Fold(f.name)
	p.names.add(f.folded)
	p.fields = append(p.fields, f)
	p.lengths |= 1 << len(f.name)
}

// isPlainName reports whether name has 1 to 63 bytes, is valid in a tag and needs no escaping in JSON. It excludes the
// long s and the Kelvin sign, which match ASCII letters when case is ignored.
func isPlainName(name string) bool {
	for _, c := range name {
		valid := unicode.IsLetter(c) || unicode.IsDigit(c) || strings.ContainsRune("_-.@$#:/ !%()*+;=?[]^{|}~", c)
		if !valid || c == '\u017f' || c == '\u212a' {
			return false
		}
	}
	return len(name) > 0 && len(name) < 64
}

func hasHook(t reflect.Type) bool {
	for _, h := range hooks {
		if reflect.PointerTo(t).Implements(h) {
			return true
		}
	}
	return false
}
