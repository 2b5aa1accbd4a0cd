package avroread

// This file finds the values whose unions leave the Avro library no choice. They need no tagged copy, which takes
// about ten times as long as the encoding in BenchmarkWriteUnion.

import (
	"reflect"
	"slices"

	"github.com/twmb/avro"
)

// isPlain reports whether each union in v has only one branch that can take its value, and that branch holds all of
// the value. It is false in case of doubt.
func (p *unionPlan) isPlain(v reflect.Value, depth int) bool {
	v = contentOf(v)
	switch {
	case !p.leadsToChoice || !v.IsValid():
		return true
	case depth > maxNesting:
		return false
	case v.Kind() == reflect.Struct && p.isUnion():
		b := p.structPlan(v.Type()).onlyBranch
		return b != nil && b.isPlain(v, depth+1)
	case v.Kind() == reflect.Struct && isRecord(p.node):
		return p.hasPlainFields(v, depth+1)
	case hasTextKeys(v.Type()):
		return p.isPlainMap(v, depth+1)
	case p.node.Type == "array" && isList(v.Type()):
		for i := range v.Len() {
			if !p.parts[0].isPlain(v.Index(i), depth+1) {
				return false
			}
		}
		return true
	}
	return !isContainer(v.Type()) && !isList(v.Type())
}

func (p *unionPlan) hasPlainFields(v reflect.Value, depth int) bool {
	s := p.structPlan(v.Type())
	for i, part := range p.parts {
		if !part.leadsToChoice {
			continue
		}
		at := s.index(p.node.Fields[i].Name)
		if at < 0 {
			return false
		}
		value, err := v.FieldByIndexErr(s.fields[at].index)
		if err != nil || !part.isPlain(value, depth) {
			return false
		}
	}
	return true
}

// isPlainMap is isPlain for a map with text keys.
func (p *unionPlan) isPlainMap(m reflect.Value, depth int) bool {
	switch {
	case p.isUnion():
		b, value := p.onlyBranchOf(m)
		return b != nil && b.isPlain(value, depth)
	case isRecord(p.node):
		for i, part := range p.parts {
			if !part.leadsToChoice {
				continue
			}
			if value, _ := entry(m, p.node.Fields[i].Name); !part.isPlain(value, depth) {
				return false
			}
		}
		return true
	case p.node.Type == "map":
		for entries := m.MapRange(); entries.Next(); {
			if !p.parts[0].isPlain(entries.Value(), depth) {
				return false
			}
		}
		return true
	}
	return false
}

// onlyBranchOf returns the branch of a union that alone can take a map, and the value for that branch. The branch is
// a record with a field for each key, or else the only key is its full name. It is nil in case of doubt.
func (p *unionPlan) onlyBranchOf(m reflect.Value) (only *unionPlan, value reflect.Value) {
	if writesText(m.Type()) {
		return nil, m
	}
	for _, b := range p.containers {
		known, complete := b.countKeys(m)
		switch {
		case shortName(b.name) == m.Type().Name() && !complete:
			return nil, m
		case !complete:
		case only != nil || !isRecord(b.node) || known < m.Len():
			return nil, m
		default:
			only = b
		}
	}
	if m.Len() != 1 {
		return only, m
	}
	for _, b := range p.parts {
		tagged, hasFullName := entry(m, b.name)
		_, hasShortName := entry(m, shortName(b.name))
		switch {
		case hasFullName && only == nil && isTaggable(m.Type()):
			return b, tagged
		case hasFullName || hasShortName:
			return nil, m
		}
	}
	return only, m
}

// countKeys returns how many keys of a map are fields of the record p, and whether all other fields have defaults.
// An Avro map has no fields.
func (p *unionPlan) countKeys(m reflect.Value) (known int, complete bool) {
	for i := range p.node.Fields {
		f := &p.node.Fields[i]
		if _, ok := entry(m, f.Name); ok {
			known++
		} else if !hasDefault(f) {
			return known, false
		}
	}
	return known, true
}

// hasDefault reports whether the library writes a record that lacks the field. It gives a union that begins with null
// the default null, so a record of only such fields takes any value.
func hasDefault(f *avro.SchemaField) bool {
	return f.HasDefault || len(f.Type.Branches) > 1 && f.Type.Branches[0].Type == "null"
}

// entry looks up a key in a map with text keys. For the usual type it avoids the allocations of MapIndex.
func entry(m reflect.Value, key string) (_ reflect.Value, ok bool) {
	if m.Type() == reflect.TypeFor[object]() && m.CanInterface() {
		value, ok := m.Interface().(object)[key]
		return reflect.ValueOf(value), ok
	}
	value := m.MapIndex(reflect.ValueOf(key).Convert(m.Type().Key()))
	return value, value.IsValid()
}

// structPlan is what a unionPlan knows of a struct type.
type structPlan struct {
	fields []field
	// onlyBranch is nil unless one record of a union has exactly these fields, and no other branch is a rival.
	onlyBranch *unionPlan
}

func (s *structPlan) index(name string) int {
	return slices.IndexFunc(s.fields, func(f field) bool { return f.Name == name })
}

func (p *unionPlan) structPlan(t reflect.Type) *structPlan {
	if s, ok := p.structs.Load(t); ok {
		return s.(*structPlan)
	}
	s := &structPlan{fields: fieldsOf(t)}
	isAbsent := func(f avro.SchemaField) bool { return s.index(f.Name) < 0 }
	isMissed := func(f avro.SchemaField) bool { return isAbsent(f) && !hasDefault(&f) }
	rivals := slices.DeleteFunc(slices.Clone(p.containers), func(b *unionPlan) bool {
		return shortName(b.name) != t.Name() && slices.ContainsFunc(b.node.Fields, isMissed)
	})
	if len(rivals) == 1 && isRecord(rivals[0].node) && !writesText(t) {
		columns := rivals[0].node.Fields
		if len(columns) == len(s.fields) && !slices.ContainsFunc(columns, isAbsent) {
			s.onlyBranch = rivals[0]
		}
	}
	p.structs.Store(t, s)
	return s
}
