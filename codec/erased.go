package codec

import (
	"reflect"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/avroplan"
	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// This file holds what package anycodec uses in place of generic code. That package describes the
// contracts. No method keeps the address of a value, which may be on the stack.

// Coders returns the constructors of coders.
func (instant) Coders() any { return coders{} }

type coders struct{}

func (coders) Default(t avrotype.Type) (any, error) { return defaultCoder(t) }

func (coders) JSON(t reflect.Type) any { return jsonCoder(t) }

func (coders) JSONInput(t reflect.Type) func([]byte, erased.Ref) error {
	return jsonCoder(t).decodeInput
}

func (coders) JSONColumn(t reflect.Type) func([]byte, erased.Ref) error {
	return jsonColumnCoder(t).decodeInput
}

func (coders) State(t avrotype.Type) (any, error) { return stateCoder(t) }

func (coders) Row(t avrotype.Type) (any, bool) { return found(tableCoder(t)) }

func (coders) RowLayout(t avrotype.Type) *exact.Layout {
	byDefault, _ := defaultCoder(t)
	return exact.Of(t.Go, schema.Form{Row: true, Base: baseOf(byDefault)})
}

func (coders) Reader(t reflect.Type, stored, wanted Format) (any, bool) {
	return found(formReader(t, stored, wanted))
}

func (coders) Replacement(given any) (any, bool) {
	adapter, ok := given.(interface{ adapted() *coder })
	if !ok || !adapter.adapted().isDefault {
		return nil, false
	}
	return found(replacement(adapter.adapted().typ, adapter.adapted()))
}

func found(c *coder) (any, bool) { return c, c != nil }

func (coders) ExactJSON(t reflect.Type) func([]byte, erased.Ref) error {
	return onHeap(t, exactJSON(t))
}

func (c *coder) Format() Format { return c.format }

func (c *coder) Replaced() (any, bool) { return found(c.replaced) }

func (c *coder) AvroPlan() *avroplan.Plan {
	if c.guarded {
		return nil
	}
	return c.avro
}

func (c *coder) AppendFrom(dst []byte, v erased.Ref) ([]byte, error) {
	if out, ok := c.appendFast(dst, v.Raw(c.typ)); ok {
		return out, nil
	}
	return c.appendByReference(dst, v)
}

func (c *coder) DecodeInto(src []byte, v erased.Ref) error {
	if c.decodeFast(marshaler.Stored, src, v.Raw(c.typ)) {
		return nil
	}
	return c.decodeByReference(src, v)
}

func (c *coder) ResolveInto(stored Format) (func([]byte, erased.Ref) error, []change.Note, error) {
	decode, notes, err := c.resolve(stored)
	if decode == nil {
		return c.DecodeInto, nil, err
	}
	return onHeap(c.typ, decode), notes, nil
}

func (c *coder) WithFresh(pointer any) any { return c.withFresh(pointer) }

func (c *coder) LossyFormat(stored Format) (Format, bool) {
	if lossy := c.lossyFor(stored); lossy != nil {
		return lossy.format, true
	}
	return Format{}, false
}

// appendByReference passes the reference a copy of the value on the heap, because a marshaler may keep its
// receiver.
func (c *coder) appendByReference(dst []byte, v erased.Ref) ([]byte, error) {
	own := reflect.New(c.typ)
	own.Elem().Set(erased.Borrow(v).Reflect(c.typ).Elem())
	return c.reference.append(dst, own.Interface())
}

// decodeByReference leaves the zero value at v after an error.
func (c *coder) decodeByReference(src []byte, v erased.Ref) error {
	own, to := reflect.New(c.typ), erased.Borrow(v).Reflect(c.typ).Elem()
	if err := c.reference.decode(src, own.Interface()); err != nil {
		to.SetZero()
		return err
	}
	to.Set(own.Elem())
	return nil
}

// onHeap returns decode for a value of the type t that may be on the stack.
func onHeap(t reflect.Type, decode decoder) func([]byte, erased.Ref) error {
	return (&coder{typ: t, reference: referenceFuncs{decodeFunc: decode}}).decodeByReference
}
