package agg

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/retract"
	"reflect"
	"runtime"
	"strings"

	"github.com/weirstream/weir/internal/encoding/fixed"
	"github.com/weirstream/weir/internal/state/accschema"
)

// unalignedAccess is true if the processor can use a number at any address.
const unalignedAccess = runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64"

// fieldPart is a Field without its type parameters. It does not change after Into returns.
type fieldPart struct {
	// name is the path of the field in the result, and field and size locate it.
	name  string
	field erased.Field
	size  uintptr
	// acc is the type of the accumulator. layout is nil if that is a []byte.
	acc    reflect.Type
	layout *fixed.Layout
	// inPlace is true if the aggregator works directly on the encoded accumulator.
	inPlace bool
	kind    string
	err     error

	aggregator accschema.Aggregator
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
func newFieldPart(result, field, acc reflect.Type, kind string, invalid error, address func(erased.Ref) erased.Ref) *fieldPart {
	p := &fieldPart{size: field.Size(), acc: acc, kind: kind}
	p.err = errors.Join(invalid, p.locate(result, field, address))
	if acc == reflect.TypeFor[[]byte]() {
		return p
	}
	var err error
	if p.layout, err = fixed.Of(acc); err != nil {
		p.err = errors.Join(p.err, fmt.Errorf("accumulator: %w; keep it in a []byte", err))
	} else {
		p.kind += " " + p.layout.String()
		p.inPlace = p.layout.Plain() && unalignedAccess
	}
	return p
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
