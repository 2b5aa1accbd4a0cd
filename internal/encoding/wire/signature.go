package wire

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"
)

// AddedFlag is the type of a flag that was added at the end of one of Weir's own records after a release. Released
// jars hold a hash of signatures, so a signature describes the record as it was without the flag. A new flag
// needs a new revision in package remote.
type AddedFlag bool

// Signature describes the type, the way in which each part travels, and the layout of what is
// copied from memory. Within one release, codecs with equal signatures read each other's columns.
func (c *Codec) Signature() string {
	var b strings.Builder
	if binary.NativeEndian.Uint16([]byte{1, 0}) != 1 {
		b.WriteString("big-endian ")
	}
	c.root.describe(&b, map[*plan]int{})
	return b.String()
}

// describe writes a plan in full once, and afterwards as its number.
func (p *plan) describe(b *strings.Builder, numbers map[*plan]int) {
	if n, ok := numbers[p]; ok {
		fmt.Fprintf(b, "#%d", n)
		return
	}
	numbers[p] = len(numbers)
	fmt.Fprintf(b, "%v(%v %d", p.typ, p.typ.Kind(), describedSize(p.typ))
	if p.form == formOpaque {
		fmt.Fprintf(b, " as %s", p.opaque.Format)
	}
	for _, part := range append([]*plan{p.key, p.elem}, p.variants...) {
		if part != nil {
			b.WriteByte(' ')
			part.describe(b, numbers)
		}
	}
	for _, f := range p.fields {
		if f.plan.typ == reflect.TypeFor[AddedFlag]() {
			continue
		}
		fmt.Fprintf(b, " %s@%d:", f.name, f.offset)
		f.plan.describe(b, numbers)
	}
	b.WriteByte(')')
}

// describedSize returns the size that a type has without an AddedFlag at its end.
func describedSize(t reflect.Type) uintptr {
	if t == reflect.TypeFor[AddedFlag]() {
		return 0
	}
	if t.Kind() != reflect.Struct || t.NumField() == 0 {
		return t.Size()
	}
	last := t.Field(t.NumField() - 1)
	size, align := describedSize(last.Type), uintptr(t.Align())
	if size == last.Type.Size() {
		return t.Size()
	}
	return (last.Offset + size + align - 1) / align * align
}
