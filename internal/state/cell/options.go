package cell

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/state/anycodec"
)

// Options is the result of the options of a declaration.
type Options struct {
	TTL TTL
	// Codec and KeyCodec are nil for the default.
	Codec, KeyCodec *anycodec.Codec
	Migrations      Migrations
	// Err reports an invalid option.
	Err error
}

// Collect applies a list of state.Option. The released signature of that type has an unexported parameter
// type, which the compiler infers as O.
func Collect[F ~func(*O), O ~struct{ Options }](opts []F) Options {
	var o O
	for _, opt := range opts {
		opt(&o)
	}
	return struct{ Options }(o).Options
}

// AsRows returns a state.Option that stores the values as the rows of a table, unless a later option gives a codec.
func AsRows[F ~func(*O), O ~struct{ Options }]() F {
	return func(o *O) {
		changed := struct{ Options }(*o)
		changed.Codec = anycodec.Rows
		*o = O(changed)
	}
}

// checkCodec returns an error unless the codec of an option, which may be nil, is a codec of t.
func checkCodec(c *anycodec.Codec, t reflect.Type) error {
	if c != nil && c != anycodec.Rows && c.Values != t {
		return fmt.Errorf("the given codec has type %T, which is not a codec of %s", c.Given, t)
	}
	return nil
}
