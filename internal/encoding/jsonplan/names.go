package jsonplan

import "strings"

// This file matches the names of members with fields. It also notices the mistakes that jsonfields.Checker reports, so
// that only the documents that a plan declines need that second pass.

// fieldSet has a bit for each of the first fields of an object.
type fieldSet uint64

const (
	// fieldsWithBit is the number of fields that have a bit of their own.
	fieldsWithBit = 63
	// laterField stands for any other field. It is never among the filled fields.
	laterField fieldSet = 1 << fieldsWithBit
)

// separators are the characters that jsonfields.Fold drops from a name that has only printable ASCII.
const separators = "_- "

// nameFilter is a set of names, of which it keeps only the low five bits of the first and the last byte. These bits
// ignore case. The filter spares most unknown members a search of the fields.
type nameFilter [32]uint32

// add adds all names that jsonfields.Fold turns into folded.
func (n *nameFilter) add(folded string) {
	firsts, lasts := separators, separators
	if folded != "" {
		firsts += folded[:1]
		lasts += folded[len(folded)-1:]
	}
	for _, first := range []byte(firsts) {
		for _, last := range []byte(lasts) {
			n[first&31] |= 1 << (last & 31)
		}
	}
}

func (n *nameFilter) mayHold(name string) bool {
	return name == "" || n[name[0]&31]&(1<<(name[len(name)-1]&31)) != 0
}

// find returns the field that takes a member with an ASCII name, or nil. At most one field matches, because the names
// of a plan differ in more than case.
func (p *object) find(name string) *field {
	if len(name) >= 64 || p.lengths&(1<<len(name)) == 0 {
		return nil
	}
	for _, f := range p.fields {
		if len(f.name) == len(name) && (f.name[0]^name[0])&^0x20 == 0 && (f.name == name || strings.EqualFold(f.name, name)) {
			return f
		}
	}
	return nil
}

// similar returns the fields whose names differ from an ASCII name only in case and separators.
func (p *object) similar(name string) (fields fieldSet) {
	for _, f := range p.fields {
		if !foldsTo(name, f.folded) {
			continue
		}
		if f.bit == 0 {
			return laterField
		}
		fields |= f.bit
	}
	return fields
}

// foldsTo reports whether jsonfields.Fold turns an ASCII name into folded.
func foldsTo(name, folded string) bool {
	matched := 0
	for i := range len(name) {
		c := name[i]
		if c == '_' || c == '-' || c == ' ' {
			continue
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if matched == len(folded) || folded[matched] != c {
			return false
		}
		matched++
	}
	return matched == len(folded)
}

// mayBeMistaken reports whether an object with members may leave a field zero by mistake. similar holds the
// fields that are similar to its unknown members.
func (p *object) mayBeMistaken(filled, similar fieldSet) bool {
	return similar&^filled != 0 || (filled == 0 && p.isRecord)
}
