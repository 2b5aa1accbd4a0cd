package state_test

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/state"
)

// The examples that run a job are in package stream. Here they would make go test compile the whole engine a
// second time, for the internal tests of this package.

// cart is the state of one customer.
type cart struct {
	cents state.Value[int64]
	items state.Map[string, int]
}

func newCart(r *state.Registry) *cart {
	return &cart{
		cents: state.ValueIn[int64](r, "cents"),
		items: state.MapIn[string, int](r, "items", state.TTL(24*time.Hour)),
	}
}

// A function declares its state in its constructor, which stream.Process calls; the examples of package stream
// show whole jobs. A test can check the declarations without a job.
func Example() {
	r := state.NewRegistry("carts")
	c := newCart(r)
	fmt.Println(r.Err())

	// The handles work only during a call for a record or a timer, whose key they use.
	_, err := c.cents.Get()
	fmt.Println(err)
	// Output:
	// <nil>
	// state: no key is current; keyed state can be used only while a record or a timer is processed
}
