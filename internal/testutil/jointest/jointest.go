// Package jointest has naive models of the joins in event time. All times are in milliseconds.
package jointest

// Record is a record of either input. Deleted marks a version of a temporal join as a deletion.
type Record struct {
	Key, At int64
	Text    string
	Deleted bool
}

// Result is a pair with its event time. In an outer join, one of its records may be nil.
type Result struct {
	First, Second *Record
	At            int64
}

// Text describes the pair, as in "a1+b2", or "a1+-" without a partner.
func (r Result) Text() string {
	text := func(v *Record) string {
		if v == nil {
			return "-"
		}
		return v.Text
	}
	return text(r.First) + "+" + text(r.Second)
}

// Model is a join that searches all its records at each step.
type Model interface {
	// Push processes a record of the input 0 or 1 at the watermark wm.
	Push(input int, v Record, wm int64) (results []Result, late bool)
	// Advance moves the watermark.
	Advance(from, to int64) []Result
	// Keys returns the keys that need state, in any order and with repetitions.
	Keys(wm int64) []int64
}
