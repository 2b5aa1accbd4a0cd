package agg

import (
	"errors"
	"fmt"

	"reflect"
	"runtime"
	"strings"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/retract"
)

// unalignedAccess is true if the processor can use a number at any address.
const unalignedAccess = runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64"

// fieldPart is a Field without its type parameters. It does not change after Into returns.
type fieldPart struct {
	// The name of nested is the path of the field in the result. field and size locate it.
	nested
	field erased.Field
	size  uintptr
	// acc is the type that the following functions take: that of the accumulator, or []byte if it has a coder.
	acc reflect.Type
	// inPlace is true if the aggregator works directly on the encoded accumulator.
	inPlace bool
	kind    string
	err     error

	// These functions call the aggregator. skipped may be nil.
	init    func(acc erased.Ref)
	merge   func(acc, other erased.Ref) error
	result  func(acc, dst erased.Ref) bool
	skipped func(acc erased.Ref) int64
	// retractable is nil, or describes the aggregator with the field as its result.
	retractable *retract.Aggregate
}

// newFieldPart describes an aggregator and its field. address returns the address of the field in a
// result.
func newFieldPart(result, field reflect.Type, n nested, invalid error, address func(erased.Ref) erased.Ref) *fieldPart {
	p := &fieldPart{nested: n, size: field.Size(), acc: n.typ.Reflect, kind: n.aggregator.Kind()}
	p.err = errors.Join(invalid, p.locate(result, field, address))
	if p.layout != nil {
		p.kind += " " + p.layout.String()
		p.inPlace = p.layout.Plain() && unalignedAccess
	}
	return p
}

// encode makes the functions take the []byte of the coder.
func (p *fieldPart) encode() {
	value := func(acc erased.Ref) erased.Ref { return p.coder.Value(*erased.As[[]byte](acc)) }
	result, skipped := p.result, p.skipped
	p.acc = reflect.TypeFor[[]byte]()
	p.init = acccodec.Reset
	p.merge = p.coder.Merging(p.merge)
	p.result = func(acc, dst erased.Ref) bool { return result(value(acc), dst) }
	if skipped != nil {
		p.skipped = func(acc erased.Ref) int64 { return skipped(value(acc)) }
	}
}

// locate sets the name and the place of the field.
func (p *fieldPart) locate(result, field reflect.Type, address func(erased.Ref) erased.Ref) (err error) {
	invalid := fmt.Errorf("its function must return the address of a field of the %v that it is given, without following a pointer", result)
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w; it panicked: %v", invalid, r)
		}
	}()
	probe := erased.New(result)
	var within bool
	p.field, within = erased.FieldAt(result, probe, field, address(probe))
	if !within {
		return invalid
	}
	path, _ := fieldPath(result, field, p.field.Offset())
	p.name = strings.TrimPrefix(path, ".")
	if p.name == "" {
		return invalid
	}
	return nil
}

// fieldPath returns the path, such as ".Price.Max", of the value of type field at an offset in t.
func fieldPath(t, field reflect.Type, offset uintptr) (path string, ok bool) {
	switch {
	case offset >= t.Size():
	case t.Kind() == reflect.Struct && t != field:
		for f := range t.Fields() {
			if path, ok := fieldPath(f.Type, field, offset-f.Offset); ok { // A negative offset wraps around.
				return "." + f.Name + path, true
			}
		}
	case t.Kind() == reflect.Array && t != field:
		size := t.Elem().Size()
		if path, ok := fieldPath(t.Elem(), field, offset%size); ok {
			return fmt.Sprintf("[%d]%s", offset/size, path), true
		}
	default:
		return "", offset == 0 && reflect.PointerTo(t).ConvertibleTo(reflect.PointerTo(field))
	}
	return "", false
}

func (p *fieldPart) overlaps(o *fieldPart) bool {
	return p.field.Offset() < o.field.Offset()+o.size && o.field.Offset() < p.field.Offset()+p.size
}
