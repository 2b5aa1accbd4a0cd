package nexmark_test

import (
	"fmt"

	"github.com/weirstream/weir/connector/nexmark"
)

// A test computes the same events that nexmark.Source emits.
func ExampleNew() {
	events, err := nexmark.New(nexmark.Config{Seed: 1})
	if err != nil {
		fmt.Println(err)
		return
	}
	bids := 0
	for i := range int64(50) {
		if events.Event(i).Kind == nexmark.BidEvent {
			bids++
		}
	}
	fmt.Println(bids, "of 50 events are bids")
	// Output: 46 of 50 events are bids
}
