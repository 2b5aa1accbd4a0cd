//go:build long

package tables

import (
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

type numbers = stream.Stream[int]

// byLastDigit keys numbers by their last digit.
func byLastDigit(s numbers) stream.Keyed[int, int] {
	return stream.KeyBy(s, func(n int) int { return n % 10 })
}

// heldPrices has two versions of the keys 0 and 1, and waits for the gate between them.
func heldPrices(j *stream.Job, gate *jobtest.Gate) numbers {
	return jobtest.Splits(j, "prices", 0, []jobtest.Item[int]{
		jobtest.R(0, 0), jobtest.R(1, 0), jobtest.Hold[int](gate), jobtest.R(10, 0), jobtest.R(11, 0),
	})
}

func below(n int) (all []int) {
	for i := range n {
		all = append(all, i)
	}
	return all
}
