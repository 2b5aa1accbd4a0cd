//go:build long

package randomjobs

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// forgetting counts records in windows of a size, and sends a request right after some records. Whatever the order of arrival, no
// result counts such a record, and the keys without one have all their results.
func forgetting(size int64) operator {
	const request, doomedWeight = "request", 1 << 32
	doomed := func(v record) bool { return v.Key%2 == 0 && v.At%5 == 0 }
	withRequest := func(v record, emit func(record)) {
		emit(v)
		if doomed(v) {
			emit(record{Key: v.Key, Text: request})
		}
	}
	weight := func(v record) int64 {
		if doomed(v) {
			return doomedWeight
		}
		return 1
	}
	return operator{
		about: fmt.Sprint("ForgetWhen, size ", size),
		timed: true,
		build: func(s site) records {
			result := func(key int64, _ window.Span, n int64) record { return numberResult(key, n) }
			opts := s.lateOptions(stream.ForgetWhen(func(v record) bool { return v.Text == request }))
			// The records of a key pass one subtask. Otherwise a later request from another subtask could arrive between
			// a record and its own request, and would rightly emit the record's window.
			together := stream.PartitionBy(s.in[0], func(v record, subtasks int) int { return int(v.Key) % subtasks })
			in := byKey(stream.FlatMap(together, withRequest))
			return s.divertLate(stream.Aggregate(in, s.id, window.Tumbling(millis(size)), agg.Sum(weight), result, opts...))
		},
		check: func(o outcome) error {
			// missing has the number of records that the result of each window lacks.
			missing := map[record]int64{}
			for _, v := range o.in[0] {
				missing[record{Key: v.Key, At: v.At/size*size + size - 1}]++
			}
			for _, v := range o.out {
				missing[record{Key: v.Key, At: v.At}] -= v.number()
			}
			var excess, lost []record
			for w, n := range missing {
				if n < 0 {
					excess = append(excess, w)
				} else if n > 0 && w.Key%2 == 1 {
					lost = append(lost, w)
				}
			}
			return errors.Join(none("windows with forgotten or repeated records", excess), none("windows that lack records", lost))
		},
	}
}
