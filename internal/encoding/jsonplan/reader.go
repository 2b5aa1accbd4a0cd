package jsonplan

import (
	"unsafe"
)

const (
	// maxTextBlock bounds the memory that a retained string of a list or a map keeps alive.
	maxTextBlock = 512
	// maxScratch is the capacity above which a scratch buffer is not used again.
	maxScratch = 1 << 20
)

// reader is the state of decoding one value or one batch. It provides the memory of the strings.
type reader struct {
	plan *Plan
	// depth is the number of pointers, lists and maps around the current position.
	depth int
	// block holds the strings within them. It only grows into its spare capacity.
	block []byte
	// later is the number of records that follow in the batch.
	later int
	// scratch holds the strings that had escapes until finish runs. It is nil before the first such string.
	scratch *[]byte
}

// keep returns a copy of text. rest is the length of the remaining input of the record, which bounds the total
// length of its strings that are still to come.
func (r *reader) keep(text []byte, rest int) string {
	if len(text) == 0 {
		return ""
	}
	if len(text) > cap(r.block)-len(r.block) {
		if len(text) > maxTextBlock/2 {
			return string(text)
		}
		r.block = make([]byte, 0, max(len(text), min(rest/2*(1+r.later), maxTextBlock)))
	}
	used := len(r.block)
	r.block = r.block[:used+len(text)]
	own := r.block[used:]
	copy(own, text)
	return view(own)
}

// finish copies the strings in Plan.texts of n consecutive values into one block of memory, so that they alias neither
// the input nor the scratch buffer. It is the last call on r.
func (r *reader) finish(first unsafe.Pointer, n int) {
	texts, size := r.plan.texts, r.plan.root.size
	total := 0
	for i := range uintptr(n) {
		for _, o := range texts {
			total += len(*(*string)(unsafe.Add(first, i*size+o)))
		}
	}
	block := make([]byte, total)
	used := 0
	for i := range uintptr(n) {
		for _, o := range texts {
			s := (*string)(unsafe.Add(first, i*size+o))
			text, own := *s, block[used:used+len(*s)]
			*s = view(own)
			used += copy(own, text)
		}
	}
	if r.scratch != nil && cap(*r.scratch) <= maxScratch {
		*r.scratch = (*r.scratch)[:0]
		r.plan.scratch.Put(r.scratch)
	}
}
