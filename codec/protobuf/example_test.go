package protobuf_test

import (
	"fmt"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/codec/protobuf"
)

// Pass the codec to a source, to a sink or to state.Codec.
func ExampleFor() {
	c := protobuf.For(&wrapperspb.StringValue{}) // Pass your generated message.
	data, err := c.Append(nil, wrapperspb.String("tea"))
	if err != nil {
		fmt.Println(err)
		return
	}
	message, err := c.Decode(data)
	fmt.Println(message.GetValue(), err)
	// Output: tea <nil>
}
