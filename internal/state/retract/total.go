package retract

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// keptNumbers bounds the numbers that a Greatest remembers. Under random changes, so many are almost never
// all removed before others take their place.
const keptNumbers = 16

// Total holds the terms of an Aggregate for a set of rows. The zero value needs Reset or Decode.
type Total struct {
	// Changes counts the calls of Add and Remove. The caller may reset it.
	Changes int64
	// Bag is set by the caller, who must also empty it with each Reset. Append does not encode it.
	Bag   Bag
	parts []part
	value []byte
}

// part is the state of one term. A sum or a distinct count is the 128-bit integer high:low.
//
// For a Greatest, above holds all numbers that are greater than bound, in ascending order. atBound counts the
// numbers that equal bound, and n counts all numbers.
type part struct {
	low, high         uint64
	n, bound, atBound uint64
	above             []uint64
}

// Reset removes all rows.
func (t *Total) Reset(a *Aggregate) {
	t.Changes, t.parts = 0, slices.Grow(t.parts[:0], len(a.Terms))[:len(a.Terms)]
	for i := range t.parts {
		t.parts[i] = part{above: t.parts[i].above[:0]}
	}
}

// Add adds a row.
func (t *Total) Add(a *Aggregate, row erased.Ref) {
	t.Changes++
	for i := range a.Terms {
		term, p := &a.Terms[i], &t.parts[i]
		if !term.Takes(row) {
			continue
		}
		if term.Kind == Distinct {
			if t.count(i, term, row, 1) == 1 {
				p.low++
			}
		} else if x, ok := term.Of(row); term.Kind != Greatest {
			var carry uint64
			p.low, carry = bits.Add64(p.low, x, 0)
			p.high += term.extend(x) + carry
		} else if ok {
			p.insert(x)
		}
	}
}

// Remove removes a row that was added.
func (t *Total) Remove(a *Aggregate, row erased.Ref) {
	t.Changes++
	for i := range a.Terms {
		term, p := &a.Terms[i], &t.parts[i]
		if !term.Takes(row) {
			continue
		}
		if term.Kind == Distinct {
			if t.count(i, term, row, -1) == 0 {
				p.low--
			}
		} else if x, ok := term.Of(row); term.Kind != Greatest {
			var borrow uint64
			p.low, borrow = bits.Sub64(p.low, x, 0)
			p.high -= term.extend(x) + borrow
		} else if ok {
			p.remove(x)
		}
	}
}

// count counts the value of a row in the bag, which the terms share, and returns its occurrences.
func (t *Total) count(index int, term *Term, row erased.Ref, delta int64) int64 {
	t.value = term.Append(binary.AppendUvarint(t.value[:0], uint64(index)), row)
	return t.Bag.Count(t.value, delta)
}

// extend returns the upper half of x as a 128-bit integer.
func (t *Term) extend(x uint64) uint64 {
	if t.Signed {
		return signOf(x)
	}
	return 0
}

func signOf(x uint64) uint64 { return uint64(int64(x) >> 63) }

func (p *part) insert(x uint64) {
	p.n++
	if x == p.bound {
		p.atBound++
	}
	if x <= p.bound {
		return
	}
	i, _ := slices.BinarySearch(p.above, x)
	p.above = slices.Insert(p.above, i, x)
	if len(p.above) <= keptNumbers {
		return
	}
	ties := 1
	for ties < len(p.above) && p.above[ties] == p.above[0] {
		ties++
	}
	p.bound, p.atBound = p.above[0], uint64(ties)
	p.above = slices.Delete(p.above, 0, ties)
}

func (p *part) remove(x uint64) {
	if x == p.bound {
		p.atBound--
	} else if x > p.bound {
		if i, found := slices.BinarySearch(p.above, x); found {
			p.above = slices.Delete(p.above, i, i+1)
		}
	}
	p.n--
	if p.n == 0 {
		p.bound = 0
	}
}

// Values appends the value of each term. ok is false if a sum does not fit into an int64, or if all the numbers
// that a Greatest has remembered are removed. Adding all rows to a new Total cures the latter.
func (t *Total) Values(a *Aggregate, dst []Value) (_ []Value, ok bool) {
	for i := range a.Terms {
		v := Value{}
		switch kind, p := a.Terms[i].Kind, &t.parts[i]; {
		case kind == Sum && p.high != signOf(p.low):
			return dst, false
		case kind != Greatest:
			v.Number = p.low
		case len(p.above) > 0:
			v.Number = p.above[len(p.above)-1]
		case p.atBound > 0:
			v.Number = p.bound
		case p.n > 0:
			return dst, false
		default:
			v.Empty = true
		}
		dst = append(dst, v)
	}
	return dst, true
}

// Append appends an encoding that only the same Aggregate can decode.
func (t *Total) Append(a *Aggregate, dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(t.Changes))
	for i := range t.parts {
		p := &t.parts[i]
		if a.Terms[i].Kind != Greatest {
			dst = binary.AppendUvarint(binary.AppendUvarint(dst, p.low), p.high)
			continue
		}
		for _, x := range [...]uint64{p.n, p.bound, p.atBound, uint64(len(p.above))} {
			dst = binary.AppendUvarint(dst, x)
		}
		last := p.bound
		for _, x := range p.above {
			dst, last = binary.AppendUvarint(dst, x-last), x
		}
	}
	return dst
}

var errCorrupt = errors.New("the total of a group is corrupt; a restart computes it again")

// Decode is the inverse of Append.
func (t *Total) Decode(a *Aggregate, src []byte) error {
	valid := true
	next := func() uint64 {
		x, n := binary.Uvarint(src)
		valid, src = valid && n > 0, src[max(n, 0):]
		return x
	}
	t.Reset(a)
	t.Changes = int64(next())
	for i := range t.parts {
		p := &t.parts[i]
		if a.Terms[i].Kind != Greatest {
			p.low, p.high = next(), next()
			continue
		}
		p.n, p.bound, p.atBound = next(), next(), next()
		last := p.bound
		for range min(next(), keptNumbers) {
			last += next()
			p.above = append(p.above, last)
		}
	}
	if !valid || len(src) > 0 {
		return errCorrupt
	}
	return nil
}
