// Package retract computes counts, integer sums, minima and maxima of rows that are added and removed in any
// order. The aggregators of package agg describe themselves as an Aggregate, and table.GroupBy keeps a Total
// for each group.
package retract

import "unsafe"

// Kind is how a Term combines its numbers.
type Kind uint8

const (
	// Sum has a value only if the sum fits into an int64. Partial sums do not overflow.
	Sum Kind = iota
	// WrappingSum adds modulo 2^64.
	WrappingSum
	// Greatest selects the greatest number, as an unsigned integer.
	Greatest
)

// Term combines one number of each row.
type Term struct {
	Kind Kind
	// Signed is true if the numbers of a Sum are int64 values.
	Signed bool
	// Of returns the number of a row. A Greatest skips the row if ok is false.
	Of func(row unsafe.Pointer) (number uint64, ok bool)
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
	Result func(values []Value, out unsafe.Pointer) bool
}

// Of returns the description of an aggregator, or nil if its result depends on the order of the rows. That is
// so for sums of floats, whose rounding errors would accumulate.
func Of(aggregator any) *Aggregate {
	if a, ok := aggregator.(interface{ Retractable() *Aggregate }); ok {
		return a.Retractable()
	}
	return nil
}
