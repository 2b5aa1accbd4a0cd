package agg

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
)

func (s *fieldSet) nested() (l nestedList) {
	for _, m := range s.members {
		l = append(l, m.nested)
	}
	return l
}

// fieldConversion converts the stored accumulators of a Fields.
type fieldConversion struct {
	members nestedList
	// sizes holds the size of each stored part, or flatPart.
	sizes []int
	// Each member has the index of its stored part, or -1 if it is new, and the conversion of that part.
	sources     []int
	conversions []entry.Conversion
}

const flatPart = -1

// conversion matches the members with the stored parts. A new member starts empty.
func (s *fieldSet) conversion(stored accschema.Schema) (conv entry.Conversion, err error) {
	parts := stored.Parts
	if parts == nil {
		parts = s.partsInKind(stored.Kind)
	}
	c := &fieldConversion{members: s.nested(), sources: s.match(parts), conversions: make([]entry.Conversion, len(s.members))}
	if c.sizes, err = partSizes(parts); err != nil {
		return conv, err
	}
	same := len(parts) == len(s.members)
	for i, m := range c.members {
		if c.sources[i] < 0 {
			conv.Notes = append(conv.Notes, change.Incomplete.Notef("aggregate %s is new and starts empty", m.name))
		} else if c.conversions[i], err = m.from(parts[c.sources[i]]); err != nil {
			return entry.Conversion{}, fmt.Errorf("aggregate %s: %w; under another field name, the aggregate would start empty", m.name, err)
		}
		conv.Notes = append(conv.Notes, change.Prefixed("aggregate "+m.name+": ", c.conversions[i].Notes)...)
		same = same && c.sources[i] == i && c.conversions[i].Same()
	}
	for i, p := range parts {
		if !slices.Contains(c.sources, i) {
			conv.Notes = append(conv.Notes, change.Dropped("aggregate "+p.Name, c.renameTag(p)))
		}
	}
	if !same {
		conv.Append = c.append
	}
	return conv, nil
}

// renameTag returns the tag that keeps a dropped part, or "" if no new member could continue it.
func (c *fieldConversion) renameTag(dropped accschema.Schema) string {
	var names []string
	for i, m := range c.members {
		if c.sources[i] >= 0 {
			continue
		}
		if _, err := m.from(dropped); err == nil {
			names = append(names, lastName(m.name))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return schema.AliasTag(lastName(dropped.Name), names)
}

func lastName(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

// match returns the index of each member's stored part, or -1. A name takes precedence over an alias.
func (s *fieldSet) match(parts []accschema.Schema) (sources []int) {
	for _, m := range s.members {
		sources = append(sources, slices.IndexFunc(parts, func(p accschema.Schema) bool { return p.Name == m.name }))
	}
	for i, m := range s.members {
		for at, p := range parts {
			if sources[i] < 0 && !slices.Contains(sources, at) && schema.IsAlias(s.result, m.name, p.Name) {
				sources[i] = at
			}
		}
	}
	return sources
}

func partSizes(parts []accschema.Schema) (sizes []int, _ error) {
	if len(parts) == 0 {
		return nil, errParts
	}
	for _, p := range parts {
		size := flatPart
		if p.Layout != "" {
			layout, err := schema.ParseFixed(p.Layout)
			if err != nil {
				return nil, err
			}
			size = layout.NestedSize()
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}

// split returns the parts of a stored accumulator.
func (c *fieldConversion) split(src []byte) ([][]byte, error) {
	parts := make([][]byte, len(c.sizes))
	for i, size := range c.sizes {
		ok := size <= len(src)
		if size == flatPart {
			parts[i], src, ok = accformat.CutFlat(src)
		} else if ok {
			parts[i], src = src[:size], src[size:]
		}
		if !ok {
			return nil, errFields
		}
	}
	if len(src) > 0 {
		return nil, errFields
	}
	return parts, nil
}

func (c *fieldConversion) append(dst, src []byte) ([]byte, error) {
	parts, err := c.split(src)
	if err != nil {
		return dst, err
	}
	for i, m := range c.members {
		var part []byte
		if c.sources[i] < 0 {
			part = m.empty()
		} else if part, err = converted(c.conversions[i], parts[c.sources[i]]); err != nil {
			return dst, fmt.Errorf("field %s: %w", m.name, err)
		}
		if m.layout == nil {
			dst = accformat.AppendFlat(dst, part, len(part))
		} else {
			dst = append(dst, part...)
		}
	}
	return dst, nil
}
