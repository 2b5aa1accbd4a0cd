package state

import (
	"reflect"
	"unsafe"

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
	_ = eachStored(c.f, pieces, func(_, value []byte) error { // Decode reports the error.
		n += int(c.typ.Size)
		if c.codec != nil && c.codec.Plan != nil && c.place.layout == nil {
			n += c.codec.Plan.PartBytes(value)
		}
		return nil
	})
	return n
}

// serve lets live reads decode the state. result converts a value to the type t, or returns nil if the
// value gives no result. Any goroutine may decode, if result allows that.
func (c *singleCell) serve(t reflect.Type, result func(v unsafe.Pointer) any) {
	c.f.Result, c.f.PartBytes = t, c.partBytes
	c.f.Decode = func(pieces [][]byte) (out any, err error) {
		err = eachStored(c.f, pieces, func(_, value []byte) error {
			// The decoder of the cell belongs to its subtask.
			v, shared := c.typ.New(), representation{place: c.place, typ: c.typ, codec: c.codec, copiesInput: c.copiesInput}
			if err := shared.stored(value, nil, v); err != nil {
				return err
			}
			out = result(v)
			return nil
		})
		return out, err
	}
}

func (c *listCell) serve() {
	c.f.Result, c.f.PartBytes = reflect.SliceOf(c.typ.Reflect), c.partBytes
	c.f.Decode = func(pieces [][]byte) (any, error) {
		list := reflect.New(c.f.Result).Elem()
		err := eachStored(c.f, pieces, func(_, value []byte) error {
			n := list.Len()
			list.Grow(1)
			list.SetLen(n + 1)
			return c.stored(value, nil, list.Index(n).Addr().UnsafePointer())
		})
		return list.Interface(), err
	}
}

// serveMap is serve for a map. key decodes a value of the type keys.
func (c *cell) serveMap(keys reflect.Type, key func(encoded []byte) (reflect.Value, error)) {
	c.f.Result, c.f.PartBytes = reflect.MapOf(keys, c.typ.Reflect), c.partBytes
	c.f.Decode = func(pieces [][]byte) (any, error) {
		entries, v := reflect.MakeMap(c.f.Result), reflect.New(c.typ.Reflect)
		err := eachStored(c.f, pieces, func(encoded, value []byte) error {
			k, err := key(encoded)
			if err != nil {
				return err
			}
			v.Elem().SetZero()
			err = c.stored(value, nil, v.UnsafePointer())
			entries.SetMapIndex(k, v.Elem())
			return err
		})
		return entries.Interface(), err
	}
}
