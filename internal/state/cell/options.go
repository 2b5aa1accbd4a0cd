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
	// Packing applies to values and maps. With a TTL, only Compact applies, and only to values.
	Packing Packing
	// Err reports an invalid option.
	Err error
}

// Packing is a way to save state memory at some cost in time. It does not change what snapshots store.
type Packing uint8

const (
	// Compact gives a single value the narrowest slot, which suits long values. A map fits its slots to its values, and
	// stores numbers as varints.
	Compact Packing = iota + 1
	// Interned stores equal single values once, unless they are pointer-free.
	Interned
)

// Packed returns a state.Option that sets Options.Packing.
func Packed[F ~func(*O), O anyTarget](p Packing) F {
	return func(o *O) {
		changed := Target(*o)
		changed.options.Packing = p
		*o = O(changed)
	}
}

// Target is what a state.Option changes. The parameter of that function has a type that is defined from Target, so
// an exported field would be public.
type Target struct{ options Options }

// Options returns the options that have been applied so far.
func (t *Target) Options() *Options { return &t.options }

// anyTarget lets the compiler infer the parameter type of a state.Option, which has no exported name.
type anyTarget interface{ ~struct{ options Options } }

// Collect applies a list of state.Option.
func Collect[F ~func(*O), O anyTarget](opts []F) Options {
	var o O
	for _, opt := range opts {
		opt(&o)
	}
	return Target(o).options
}

// CheckMigrations returns an error unless the options are valid and their migrations form a chain that ends in to.
func (o Options) CheckMigrations(to reflect.Type) error {
	if o.Err != nil {
		return o.Err
	}
	return o.Migrations.Check(to)
}

// AsRows returns a state.Option that stores the values as the rows of a table, unless a later option gives a codec.
func AsRows[F ~func(*O), O anyTarget]() F {
	return func(o *O) {
		changed := Target(*o)
		changed.options.Codec = anycodec.Rows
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
