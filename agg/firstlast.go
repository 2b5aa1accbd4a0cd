package agg

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/state/accformat"
)

// First keeps the record with the earliest time, in whatever order the records arrive. Times are compared as instants,
// to the nanosecond. There is no result if no record was added.
//
// Of several records with that time, it keeps the one that [Top] would rank first: the lowest by contents. The record is
// stored and restored as for Top. A restore refuses a change between First, [Last] and Top.
func First[T any](at func(T) time.Time) Aggregator[T, []byte, T] {
	return newByTime(accformat.Earliest, at)
}

// Last is like [First], but keeps the record with the latest time. Of several records with that time, it too keeps the
// lowest by contents.
//
// To keep the record that arrives last, use [Reduce] with a function that returns its second argument. That works in
// tumbling, calendar, session and count windows. Sliding and cumulative event-time windows merge their slices in the
// order of time, so there Reduce keeps the last arrival of the latest slice.
func Last[T any](at func(T) time.Time) Aggregator[T, []byte, T] {
	return newByTime(accformat.Latest, at)
}

// byTime is a ranking of one record, whose result is that record.
type byTime[T any] struct{ *ranking[T] }

func newByTime[T any](score string, at func(T) time.Time) byTime[T] {
	r := newRanking[T](1, score, false)
	r.score = func(dst []byte, v T) ([]byte, bool) { return accformat.AppendTimeScore(dst, score, at(v)), true }
	if at == nil {
		r.err = fmt.Errorf("the %s record: the function that returns the time is nil", score)
	}
	return byTime[T]{r}
}

func (b byTime[T]) Result(acc *[]byte) (record T, ok bool) {
	if top, ok := b.ranking.Result(acc); ok {
		return top[0], true
	}
	return record, false
}

func (b byTime[T]) ForRows() any { return byTime[T]{b.ranking.ForRows().(*ranking[T])} }
