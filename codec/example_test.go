package codec_test

import (
	"fmt"

	"github.com/weirstream/weir/codec"
)

// The field types of this package read values that encoding/json refuses.
func ExampleJSON() {
	type Order struct {
		Cents codec.LenientInt  `json:"cents"`
		At    codec.UnixSeconds `json:"at"`
	}
	order, err := codec.JSON[Order]().Decode([]byte(`{"cents": "1999", "at": 1709296200}`))
	fmt.Println(order.Cents, order.At.Time().UTC(), err)
	// Output: 1999 2024-03-01 12:30:00 +0000 UTC <nil>
}
