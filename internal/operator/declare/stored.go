package declare

import (
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// StoredRecords is the value of stream.RecordCodec and stream.MigrateRecords.
type StoredRecords struct {
	// Old is the type from which a migration converts, and nil for a codec.
	Records, Old reflect.Type
	State        state.Option
	Codec        *anycodec.Codec
}

// Option returns the option with a name.
func (r StoredRecords) Option(name string) Option {
	return Option{Name: name, Owners: fmt.Sprintf("operators that store records of type %v", r.Records), Value: r}
}

// storedOptions is what the options of a call say about one type. codec is nil for the default.
type storedOptions struct {
	state []state.Option
	codec *anycodec.Codec
}

// RecordOptions takes the options stream.RecordCodec and stream.MigrateRecords for a type of records, and
// returns them as the options of a state whose values have that type. It may be called again for a type.
func (c *Call) RecordOptions(records reflect.Type) []state.Option {
	return c.takeStored(records).state
}

// RowOptions is RecordOptions for the rows of a table. Unless the call gives them a codec, they come out of
// state as they went in; see docs/internals/format/rows.md.
func (c *Call) RowOptions(rows reflect.Type) []state.Option {
	return slices.Concat([]state.Option{cell.AsRows[state.Option]()}, c.RecordOptions(rows))
}

// HasRecordCodec reports whether the call has the option stream.RecordCodec for a type.
func (c *Call) HasRecordCodec(records reflect.Type) bool { return c.takeStored(records).codec != nil }

func (c *Call) takeStored(records reflect.Type) storedOptions {
	s, ok := c.stored[records]
	if ok {
		return s
	}
	for chain := []reflect.Type{records}; len(chain) > 0; chain = chain[1:] {
		for _, o := range c.takeIf(func(o Option) bool {
			r, ok := o.Value.(StoredRecords)
			return ok && r.Records == chain[0] && (r.Old != nil || r.Records == records)
		}) {
			r := o.Value.(StoredRecords)
			s.state = slices.Clip(append(s.state, r.State))
			if r.Old != nil {
				chain = append(chain, r.Old)
			} else {
				s.codec = r.Codec
			}
		}
	}
	if c.stored == nil {
		c.stored = map[reflect.Type]storedOptions{}
	}
	c.stored[records] = s
	return s
}

// StoredCodec returns a function that returns the codec of the stored records of the type t, or nil if there is none.
func (c *Call) StoredCodec(t *anycodec.Type) func() *anycodec.Codec {
	given := c.takeStored(t.Reflect).codec
	return sync.OnceValue(func() *anycodec.Codec {
		if given != nil {
			return given
		}
		byDefault, _ := t.State() // The state has reported the error.
		return byDefault
	})
}

// CheckStorable adds a check that encodes each record of an input, whose type is t.
func (c *Call) CheckStorable(input int, t *anycodec.Type) {
	if !c.HasRecordCodec(t.Reflect) && !t.Pointers {
		return
	}
	codecOf := c.StoredCodec(t)
	c.AddCheck(input, func(v erased.Ref) (err error) {
		if t.Reflect.Kind() == reflect.Pointer && v.Target(t.Reflect).IsNil() {
			return state.ErrNil
		}
		if codec := codecOf(); codec != nil {
			_, err = codec.Append(nil, v)
		}
		return err
	})
}

// Storable is a type of records that an operator keeps in a structure of its own.
type Storable struct {
	*anycodec.Type
	options []state.Option
}

// StorableOf returns the description of T.
//
//go:noinline
func StorableOf[T any]() Storable { return Storable{Type: anycodec.TypeOf[T]()} }

// Store returns s with the result of RecordOptions.
func (c *Call) Store(s Storable) Storable {
	s.options = c.RecordOptions(s.Reflect)
	return s
}

// Options returns the options that Call.Store has added.
func (s Storable) Options() []state.Option { return s.options }

// In returns a function that declares a field with such records in r.
func (s Storable) In(r *state.Registry) func(*entry.Field) entry.Encoding {
	return func(f *entry.Field) entry.Encoding {
		return cell.NewEncodedMap((*cell.Registry)(r), f, s.Type, cell.Collect(s.options))
	}
}
