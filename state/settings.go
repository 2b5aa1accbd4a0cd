package state

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/anystate"
)

// settings is the result of the options of a declaration.
type settings struct {
	TTL ttl
	// Codec and KeyCodec are nil for the default.
	Codec, KeyCodec *anycodec.Codec
	Migrations      migrations
	// untyped is the argument of declarer.MapOption, or nil.
	untyped *anystate.Map
	// Err reports an invalid option.
	Err error
}

// applyOptions applies a list of state.Option. The released signature of that type has an unexported parameter
// type, which the compiler infers as O.
func applyOptions[F ~func(*O), O ~struct{ settings }](opts []F) settings {
	var o O
	for _, opt := range opts {
		opt(&o)
	}
	return struct{ settings }(o).settings
}

// checkCodec returns an error unless the codec of an option, which may be nil, is a codec of t.
func checkCodec(c *anycodec.Codec, t reflect.Type) error {
	if c != nil && c != anycodec.Rows && c.Values != t {
		return fmt.Errorf("the given codec has type %T, which is not a codec of %s", c.Given, t)
	}
	return nil
}
