package schema

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// JSONMembers returns the description that a snapshot stores of the values of t in the format with
// this id. JSON has no schema, so the description is jsonfields.Paths. It is nil for other formats.
func JSONMembers(id string, t reflect.Type) []string {
	if id != "json" || t == nil {
		return nil
	}
	return jsonfields.Paths(t)
}

// JSONChange describes a conversion whose stored values may be JSON.
type JSONChange struct {
	// From and To are the ids of the stored and the wanted format, and Form is the form of the latter.
	From, To string
	Form     Form
	// Same is true if the formats are equal, so that no conversion checks the values.
	Same bool
	// Stored is the result of JSONMembers for the old type, or nil if the snapshot lacks it.
	Stored []string
	// Type is the new type.
	Type reflect.Type
}

// AppendJSONNotes completes the notes of a conversion. If it decodes stored JSON, AppendJSONNotes adds the members that
// are dropped, new or narrower.
func AppendJSONNotes(notes []change.Note, c JSONChange) []change.Note {
	if c.Form.ContinuesJSON() {
		c.To, c.Same = "json", true
	}
	migrated := slices.ContainsFunc(notes, func(n change.Note) bool { return n.Kind == change.Migrated })
	decodesJSON := c.From == "json" && c.Type != nil && !migrated
	nothingToCompare := c.Stored == nil && c.To == c.From
	if !decodesJSON || nothingToCompare {
		return notes
	}
	if c.Stored == nil {
		return append(notes, change.Warning.Notef("the snapshot does not list the members of the stored JSON; any member that %v lacks is dropped", c.Type))
	}
	wanted := jsonfields.Paths(c.Type)
	var tags []string
	if c.To != c.From {
		tags = jsonfields.Tags(c.Type, "avro")
	}
	for _, path := range missingMembers(wanted, c.Stored) {
		if tag, _ := shapeAt(tags, path); strings.Contains(tag, ",default=") {
			notes = append(notes, change.Refused.Notef("the default of the new field %s does not apply to stored JSON; add the field after the next snapshot", path))
		}
		notes = append(notes, change.NewField.Notef("field %s is new", path))
	}
	for _, path := range missingMembers(c.Stored, wanted) {
		notes = append(notes, droppedNote(path, memberTag(c.Stored, wanted, path)))
	}
	for _, member := range c.Stored {
		path, was, _ := strings.Cut(member, ",")
		if tag, _ := shapeAt(tags, path); tag == "-" && c.To == "avro" && c.Form.Base != JSONBase {
			notes = append(notes, change.Warning.Notef(`field %s is dropped, because it has the tag avro:"-"`, path))
		}
		if now, ok := shapeAt(wanted, path); ok && was != "" && !jsonfields.Holds(now, was) {
			kind := change.Warning
			// jsonfields.Exact cannot distinguish a string from bytes in base64.
			changesBytes := strings.HasSuffix(now, "bytes") != strings.HasSuffix(was, "bytes")
			unchecked := c.Same || (c.To != c.From && changesBytes)
			if unchecked && jsonfields.Alters(now, was) {
				kind = change.Refused
			}
			notes = append(notes, kind.Notef("%s changes from %s to %s, so the stored JSON may be misread or fail to decode; "+
				"keep the old type, and add a field of the new type", describePath(path), was, now))
		}
	}
	return notes
}

// shapeAt finds a path in a result of JSONMembers. JSON prefers the exact name, but ignores its case.
func shapeAt(members []string, path string) (shape string, found bool) {
	for _, member := range members {
		if p, s, _ := strings.Cut(member, ","); p == path || !found && strings.EqualFold(p, path) {
			shape, found = s, true
		}
	}
	return shape, found
}

// missingMembers returns the paths that others lacks, without their parts.
func missingMembers(members, others []string) (missing []string) {
	for _, member := range members {
		p, _, _ := strings.Cut(member, ",")
		inside := func(outer string) bool { return strings.HasPrefix(p, outer+".") || strings.HasPrefix(p, outer+"[") }
		if _, found := shapeAt(others, p); !found && p != "" && !slices.ContainsFunc(missing, inside) {
			missing = append(missing, p)
		}
	}
	return missing
}

func jsonTag(name string) string { return `json:"` + name + `"` }

// AnnotateJSON is Annotate for a type whose values go on to be stored as JSON. Such a type cannot have
// aliases, so the name in a json tag serves as the alias.
func (s *Schema) AnnotateJSON(t reflect.Type) *Schema {
	s.json = true
	return s.Annotate(t)
}
