package valuelist

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
)

const wordSize = unsafe.Sizeof(uintptr(0))

// Type describes the values of a list.
type Type struct {
	*erased.Type
	// strings has the offsets of the strings, and scalars those of all other words.
	strings, scalars []uintptr
}

// NewType describes a type that has a string, and no other pointers. Its size is thus a multiple of a word.
func NewType(of *erased.Type) *Type {
	t := &Type{Type: of}
	t.findStrings(of.Reflect, 0)
	for offset := uintptr(0); offset < of.Size; {
		if slices.Contains(t.strings, offset) {
			offset += unsafe.Sizeof("")
		} else {
			t.scalars = append(t.scalars, offset)
			offset += wordSize
		}
	}
	return t
}

// findStrings adds the strings of the part of a value at an offset.
func (t *Type) findStrings(part reflect.Type, offset uintptr) {
	switch part.Kind() {
	case reflect.String:
		t.strings = append(t.strings, offset)
	case reflect.Array:
		for i := range uintptr(part.Len()) {
			t.findStrings(part.Elem(), offset+i*part.Elem().Size())
		}
	case reflect.Struct:
		for f := range part.Fields() {
			t.findStrings(f.Type, offset+f.Offset)
		}
	}
}

func stringAt(value unsafe.Pointer, offset uintptr) *string {
	return (*string)(unsafe.Add(value, offset))
}

// headSize returns the number of bytes before the text of a block.
func (t *Type) headSize() int { return (len(t.scalars) + len(t.strings)) * int(wordSize) }

// split returns the parts of a block. text includes the unused end.
func (t *Type) split(block []byte) (scalars, lengths []uintptr, text []byte) {
	text = block[t.headSize():]
	head := unsafe.Slice((*uintptr)(unsafe.Pointer(&block[0])), len(t.scalars)+len(t.strings))
	return head[:len(t.scalars)], head[len(t.scalars):], text
}

// sizeOf returns the number of bytes that a value needs in a block.
func (t *Type) sizeOf(v erased.Ref) int {
	value, size := v.Raw(t.Reflect), t.headSize()
	for _, offset := range t.strings {
		size += len(*stringAt(value, offset))
	}
	return size
}

// write stores a value in a block of at least its size.
func (t *Type) write(block []byte, from erased.Ref) {
	value := from.Raw(t.Reflect)
	scalars, lengths, text := t.split(block)
	for i, offset := range t.scalars {
		scalars[i] = *(*uintptr)(unsafe.Add(value, offset))
	}
	for i, offset := range t.strings {
		n := copy(text, *stringAt(value, offset))
		lengths[i] = uintptr(n)
		text = text[n:]
	}
}

// textOf returns the bytes of all strings in a block.
func (t *Type) textOf(block []byte) []byte {
	_, lengths, text := t.split(block)
	var total uintptr
	for _, n := range lengths {
		total += n
	}
	return text[:total]
}

// read assigns the value in a block to *to. Its strings become parts of text, which is the result of textOf or a copy.
func (t *Type) read(to erased.Ref, block, text []byte) {
	value := to.Raw(t.Reflect)
	scalars, lengths, _ := t.split(block)
	for i, offset := range t.scalars {
		*(*uintptr)(unsafe.Add(value, offset)) = scalars[i]
	}
	rest := unsafe.String(unsafe.SliceData(text), len(text))
	for i, offset := range t.strings {
		*stringAt(value, offset) = rest[:lengths[i]]
		rest = rest[lengths[i]:]
	}
}
