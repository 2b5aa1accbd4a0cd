//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/stream"
)

const ms = time.Millisecond

// keys is the number of keys. It is small, so that records meet in joins and some of 16 subtasks get no record.
const keys = 6

// record is the only type of record, because each further type compiles the generic API again. An operator sets Key and
// Text, and the stamper after it sets the other fields.
type record struct {
	// ID is unique in the life of a job, and At is the event time in milliseconds.
	ID, Key, At int64
	// Text describes the input from which the record was computed.
	Text string
	// Surplus is true if the record goes only to the sink, and not to the next operators.
	Surplus bool
}

type (
	records    = stream.Stream[record]
	keyed      = stream.Keyed[int64, record]
	keyedCtx   = stream.Ctx[int64, record]
	unkeyedCtx = stream.Ctx[stream.NoKey, record]
)

func (v record) id() int64       { return v.ID }
func (v record) key() int64      { return v.Key }
func (v record) time() time.Time { return time.UnixMilli(v.At) }
func (v record) name() string    { return strconv.FormatInt(v.ID, 10) }
func (v record) String() string  { return fmt.Sprintf("#%d(key %d @%d %q)", v.ID, v.Key, v.At, v.Text) }

// content returns the fields that a model predicts.
func (v record) content() record { return record{Key: v.Key, At: v.At, Text: v.Text} }

// derived returns a result that names v.
func (v record) derived() record { return record{Key: v.Key, At: v.At, Text: v.name()} }

func byKey(in records) keyed { return stream.KeyBy(in, record.key) }

func millis(n int64) time.Duration { return time.Duration(n) * ms }

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func oneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

func mapped[A, B any](in []A, f func(A) B) (out []B) {
	for _, v := range in {
		out = append(out, f(v))
	}
	return out
}

func filtered[T any](in []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(in), func(v T) bool { return !keep(v) })
}

func grouped(in []record, by func(record) int64) map[int64][]record {
	groups := map[int64][]record{}
	for _, v := range in {
		groups[by(v)] = append(groups[by(v)], v)
	}
	return groups
}

// minus returns the records of a that remain after each record of b has removed one with the same content.
func minus(a, b []record) []record {
	counts := map[record]int{}
	for _, v := range b {
		counts[v.content()]++
	}
	return filtered(a, func(v record) bool {
		counts[v.content()]--
		return counts[v.content()] < 0
	})
}

// same compares the contents of records in any order.
func same(got, want []record) error {
	return errors.Join(none("missing results", minus(want, got)), none("unexpected results", minus(got, want)))
}

// none returns an error with the first records, if there are any.
func none(what string, found []record) error {
	if len(found) == 0 {
		return nil
	}
	return fmt.Errorf("%d %s: %v", len(found), what, found[:min(5, len(found))])
}

func after(at int64, in []record) []record {
	return filtered(in, func(v record) bool { return v.At > at })
}
