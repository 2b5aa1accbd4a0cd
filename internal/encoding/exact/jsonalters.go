package exact

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// AlteredByJSON returns a sorted phrase for each part of these types that the exact form keeps, but JSON can alter.
func AlteredByJSON(types ...reflect.Type) (parts []string) {
	for _, root := range types {
		if messages := Of(root, schema.Form{Base: schema.NoBase}).JSONMessages; messages != nil {
			for _, t := range messages { // The rest of such a type stays exact.
				parts = append(parts, "drops unknown and renamed fields of "+t.String())
			}
			continue
		}
		for t, part := range Of(root, schema.Form{Base: schema.JSONBase}).Parts {
			parts = append(parts, part.alteredByJSON(t)...)
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

func (p *Part) alteredByJSON(t reflect.Type) (parts []string) {
	ignoresMethods := p.Leaf == NoLeaf && (marshaler.AnyJSON(t) || marshaler.AnyText(t))
	if ignoresMethods || p.Leaf != JSON && marshaler.ReadsJSONOneWay(t) {
		parts = append(parts, "passes "+t.String()+" through its marshaling methods")
	}
	switch kind := t.Kind(); {
	case p.Leaf == Time:
		parts = append(parts, "keeps only the offset of a time zone")
	case p.Leaf != NoLeaf:
	case kind == reflect.String, kind == reflect.Map && t.Key().Kind() == reflect.String:
		parts = append(parts, "replaces invalid UTF-8 in strings")
	case kind == reflect.Float32, kind == reflect.Float64:
		parts = append(parts, "refuses NaN and infinity")
	case kind == reflect.Pointer && (isCollection(t.Elem()) || t.Elem().Kind() == reflect.Pointer):
		parts = append(parts, "turns a pointer to nil into nil")
	}
	for i, use := range p.Fields {
		f := t.Field(i)
		name := strings.TrimPrefix(t.Name()+"."+f.Name, ".")
		switch tag := jsonfields.TagOf(f); {
		case use == Omitted:
		case tag.Excluded:
			parts = append(parts, "drops the hidden field "+name)
		case isCollection(f.Type) && strings.Contains(tag.Options, "omitempty"):
			parts = append(parts, "turns an empty "+name+" into nil")
		}
	}
	return parts
}

func isCollection(t reflect.Type) bool { return t.Kind() == reflect.Slice || t.Kind() == reflect.Map }
