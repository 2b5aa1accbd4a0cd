package wire

import (
	"encoding/binary"
	"fmt"
	"strings"
)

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
	fmt.Fprintf(b, "%v(%v %d", p.typ, p.typ.Kind(), p.typ.Size())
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
		fmt.Fprintf(b, " %s@%d:", f.name, f.offset)
		f.plan.describe(b, numbers)
	}
	b.WriteByte(')')
}
