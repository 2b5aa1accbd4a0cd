package avroplan

import "reflect"

// IsVerbatim reports whether the type has only numbers, booleans and strings, all of which p stores bit for bit.
// Every value then has an encoding and comes back as it was, including a NaN, a negative zero and invalid UTF-8.
func (p *Plan) IsVerbatim() bool { return p.root.isVerbatim() }

func (p *program) isVerbatim() bool {
	for _, s := range p.steps {
		if !s.isVerbatim() {
			return false
		}
	}
	return len(p.steps) == countParts(p.typ) // A field that is not stored has no step.
}

func (s *step) isVerbatim() bool {
	switch s.op {
	case opBool, opString, opFixed, opFloat32, opFloat64:
		return true
	case opInt8, opInt16, opInt32, opInt64, opUint8, opUint16, opUint32: // opUint63 refuses large values.
		return true
	case opArray:
		return s.elem.isVerbatim()
	}
	return false
}

// countParts returns the number of fields of a type at any depth, without those that are structs themselves.
func countParts(t reflect.Type) (n int) {
	if t.Kind() != reflect.Struct {
		return 1
	}
	for f := range t.Fields() {
		n += countParts(f.Type)
	}
	return n
}
