package pattern_test

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// This job finds two declined payments and then an approval.
func Example() {
	type Attempt struct {
		Card     string
		Second   int64
		Approved bool
	}
	cardTesting := pattern.Begin("declines", func(a Attempt) bool { return !a.Approved }).Times(2).Consecutive().
		Next("approval", func(a Attempt) bool { return a.Approved }).
		Within(5 * time.Minute)
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		attempts := stream.FromSlice(job, "attempts", []Attempt{{"a", 1, false}, {"a", 2, false}, {"b", 3, true}, {"a", 4, true}},
			watermark.Monotonous(func(a Attempt) time.Time { return time.Unix(a.Second, 0) }))
		byCard := stream.KeyBy(attempts, func(a Attempt) string { return a.Card })
		stream.Print(stream.Match(byCard, "card-testing", cardTesting, func(card string, m pattern.Match[Attempt]) string {
			return fmt.Sprintf("card %s at second %d", card, m.First("approval").Second)
		}), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> card a at second 4
}
