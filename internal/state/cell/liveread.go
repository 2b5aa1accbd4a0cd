package cell

import (
	"reflect"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// eachStored calls fn with each value in the snapshot encoding of a state. key is that of a map entry.
func eachStored(f *entry.Field, pieces [][]byte, fn func(key, value []byte) error) error {
	if f.Collection == nil {
		if f.TTL {
			return fn(nil, pieces[0][timeSize:])
		}
		return fn(nil, pieces[0])
	}
	st := f.State()
	for _, piece := range pieces {
		for n, rest := snapshot.OpenPiece(piece); n > 0; n-- {
			e, after, err := st.CutElement(rest)
			if err == nil {
				err = fn(e.Key, e.Value)
			}
			rest = after
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// partBytes implements entry.Field.PartBytes. It can look only into values in Avro.
func (c *cell) partBytes(pieces [][]byte) (n int) {
	_ = eachStored(c.Field, pieces, func(_, value []byte) error { // Decode reports the error.
		n += int(c.Type.Size)
		if c.Codec != nil && c.Codec.Plan != nil && c.Place.layout == nil {
			n += c.Codec.Plan.PartBytes(value)
		}
		return nil
	})
	return n
}

// Serve lets live reads decode the state. result converts a value to the type t, or returns nil if the
// value gives no result. Any goroutine may decode, if result allows that.
func (c *Single) Serve(t reflect.Type, result func(v erased.Ref) any) {
	c.Field.Result, c.Field.PartBytes = t, c.partBytes
	c.Field.Decode = func(pieces [][]byte) (out any, err error) {
		err = eachStored(c.Field, pieces, func(_, value []byte) error {
			// The decoder of the cell belongs to its subtask.
			v, shared := c.Type.New(), Representation{Place: c.Place, Type: c.Type, Codec: c.Codec, copiesInput: c.copiesInput}
			if err := shared.DecodeCanonical(value, nil, v); err != nil {
				return err
			}
			out = result(v)
			return nil
		})
		return out, err
	}
}

func (c *List) serve() {
	c.Field.Result, c.Field.PartBytes = reflect.SliceOf(c.Type.Reflect), c.partBytes
	c.Field.Decode = func(pieces [][]byte) (any, error) {
		list := reflect.New(c.Field.Result).Elem()
		err := eachStored(c.Field, pieces, func(_, value []byte) error {
			n := list.Len()
			list.Grow(1)
			list.SetLen(n + 1)
			return c.DecodeCanonical(value, nil, erased.RefOf(list.Index(n).Addr()))
		})
		return list.Interface(), err
	}
}

// serveMap is Single.Serve for a map. key decodes a value of the type keys.
func (c *cell) serveMap(keys reflect.Type, key func(encoded []byte) (reflect.Value, error)) {
	c.Field.Result, c.Field.PartBytes = reflect.MapOf(keys, c.Type.Reflect), c.partBytes
	c.Field.Decode = func(pieces [][]byte) (any, error) {
		entries, v := reflect.MakeMap(c.Field.Result), reflect.New(c.Type.Reflect)
		err := eachStored(c.Field, pieces, func(encoded, value []byte) error {
			k, err := key(encoded)
			if err != nil {
				return err
			}
			v.Elem().SetZero()
			err = c.DecodeCanonical(value, nil, erased.RefOf(v))
			entries.SetMapIndex(k, v.Elem())
			return err
		})
		return entries.Interface(), err
	}
}
