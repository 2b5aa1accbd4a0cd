// Package retract computes counts, integer sums, minima, maxima and distinct counts of rows that are added and
// removed in any order. The aggregators of package agg describe themselves as an Aggregate, and table.GroupBy
// keeps a Total for each group.
package retract

import (
	"slices"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// Kind is how a Term combines its numbers.
type Kind uint8

const (
	// Sum has a value only if the sum fits into an int64. Partial sums do not overflow.
	Sum Kind = iota
	// WrappingSum adds modulo 2^64.
	WrappingSum
	// Greatest selects the greatest number, as an unsigned integer.
	Greatest
	// Distinct counts the different values. The Total needs a Bag.
	Distinct
)

// Term combines one number of each row.
type Term struct {
	Kind Kind
	// Signed is true if the numbers of a Sum are int64 values.
	Signed bool
	// Of returns the number of a row. A Greatest skips the row if ok is false.
	Of func(row erased.Ref) (number uint64, ok bool)
	// Append replaces Of for a Distinct. It appends the value of a row.
	Append func(dst []byte, row erased.Ref) []byte
	// Keep is nil, or selects the rows of the term. Of and Append are not called for the others.
	Keep func(row erased.Ref) bool
}

// Takes reports whether a row belongs to the term.
func (t *Term) Takes(row erased.Ref) bool { return t.Keep == nil || t.Keep(row) }

// Bag counts the occurrences of values. It is outside the Total, because it grows with the rows.
type Bag interface {
	// Count adds delta to the occurrences of a value, and returns their new number. It does not keep value.
	Count(value []byte, delta int64) int64
}

// Value is the result of a Term. Empty is true for a Greatest without numbers.
type Value struct {
	Number uint64
	Empty  bool
}

// Aggregate is an aggregator whose result follows from the values of its terms. It is immutable.
type Aggregate struct {
	Terms []Term
	// Result sets the zero value *out, and reports whether there is a result. It does not keep out.
	Result func(values []Value, out erased.Ref) bool
}

// NeedsBag reports whether a has a Distinct. a may be nil.
func (a *Aggregate) NeedsBag() bool {
	return a != nil && slices.ContainsFunc(a.Terms, func(t Term) bool { return t.Kind == Distinct })
}

// IsInvertible reports whether a Total never needs the rows again. a may be nil.
func (a *Aggregate) IsInvertible() bool {
	return a != nil && !slices.ContainsFunc(a.Terms, func(t Term) bool { return t.Kind == Greatest })
}

// Of returns the description of an aggregator, or nil if its result depends on the order of the rows. That is
// so for sums of floats, whose rounding errors would accumulate.
func Of(aggregator any) *Aggregate {
	if a, ok := aggregator.(interface{ Retractable() *Aggregate }); ok {
		return a.Retractable()
	}
	return nil
}
