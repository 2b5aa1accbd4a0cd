package stream_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// This job counts words.
func Example() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		words := stream.FlatMap(stream.FromSlice(job, "lines", []string{"to be or", "not to be"}), func(line string, emit func(string)) {
			for word := range strings.FieldsSeq(line) {
				emit(word)
			}
		})
		counts := stream.RunningAggregate(stream.KeyBy(words, strings.ToLower), "count", agg.Count[string](),
			func(word string, n int64) string { return fmt.Sprint(word, " ", n) })
		stream.Print(counts, "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> to 1
	// 0> be 1
	// 0> or 1
	// 0> not 1
	// 0> to 2
	// 0> be 2
}

// This job continues after a record that it cannot parse.
func ExampleFailuresTo() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		failed := stream.NewTag[stream.Failure[string]]("failed")
		numbers := stream.TryMap(stream.FromSlice(job, "lines", []string{"1", "two", "3"}), strconv.Atoi, stream.FailuresTo(failed))
		stream.Print(numbers, "")
		stream.Print(stream.SideOutput(numbers, failed), "failed")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Unordered output:
	// 0> 1
	// 0> 3
	// failed:0> {two strconv.Atoi: parsing "two": invalid syntax strconv.Atoi: parsing "two": invalid syntax}
}

func TestEitherRecordMayArriveFirst(t *testing.T) {
	h := streamtest.CoProcess(t, Order.Key, Payment.Key, newMatcher)
	h.Push(Order{"a", "tea"})
	h.PushSecond(Payment{"b", 250}, Payment{"a", 100})
	h.Expect(Receipt{"tea", 100})

	h.Push(Order{"b", "cake"})
	h.Expect(Receipt{"cake", 250})
}
