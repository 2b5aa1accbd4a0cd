package registry

// This file finds the target of a "$ref" among a JSON Schema and its imports.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
)

// jsonDocument is the parsed text of a schema or of an import.
type jsonDocument struct {
	root any
	// base is the URI against which the references in root are resolved. It has no fragment.
	base *url.URL
}

// parseJSONDocument parses the document at a location, which is its base unless it has an id.
func parseJSONDocument(text string, location *url.URL) (jsonDocument, error) {
	var root any
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		return jsonDocument{}, fmt.Errorf("%w: %w", payload.ErrSchema, err)
	}
	node, _ := root.(jsonSchema)
	id, _ := node["$id"].(string)
	idOfDraft4, _ := node["id"].(string)
	base := *cmp.Or(resolveURI(location, cmp.Or(id, idOfDraft4)), location)
	base.Fragment, base.RawFragment = "", ""
	return jsonDocument{root, &base}, nil
}

// resolveURI resolves a reference against a base. It returns nil if the reference is not a URI.
func resolveURI(base *url.URL, ref string) *url.URL {
	parsed, err := url.Parse(ref)
	if err != nil {
		return nil
	}
	return base.ResolveReference(parsed)
}

func isSameURI(a, b *url.URL) bool { return a != nil && b != nil && a.String() == b.String() }

// referenceMatch is the rule by which a reference selects a document.
type referenceMatch int

const (
	// matchText selects the import whose name is the text of the reference.
	matchText referenceMatch = iota
	// matchURI is like matchText, but compares both as URIs if no name has that text.
	matchURI
)

// jsonReferences resolves the references of one schema and of its imports.
type jsonReferences struct {
	// base is that of the schema.
	base    *url.URL
	imports payload.Imports
	match   referenceMatch
	// parsed has the imports that are parsed, by index.
	parsed map[int]jsonDocument
}

func newJSONReferences(base *url.URL, imports payload.Imports, match referenceMatch) *jsonReferences {
	return &jsonReferences{base: base, imports: imports, match: match, parsed: map[int]jsonDocument{}}
}

// resolve returns the target of a reference in a document. The part before "#" selects a document, and the rest a
// schema in that document.
func (r *jsonReferences) resolve(from jsonDocument, ref string) (jsonBranch, error) {
	name, fragment, _ := strings.Cut(ref, "#")
	if r.indexOfText(ref) >= 0 { // The name of an import may itself contain "#".
		name, fragment = ref, ""
	}
	d, err := r.document(from, name)
	if err != nil {
		return jsonBranch{}, err
	}
	node := localSchema(d.root, "#"+fragment)
	if node == nil {
		return jsonBranch{}, fmt.Errorf(`%w: the part after "#" in the reference %s is not the path of a schema`,
			payload.ErrSchema, printable.Excerpt(ref))
	}
	return newJSONBranch(d, node), nil
}

// document returns the document that a name in from selects.
func (r *jsonReferences) document(from jsonDocument, name string) (jsonDocument, error) {
	if name == "" {
		return from, nil
	}
	if i := r.indexOfText(name); i >= 0 {
		return r.imported(i)
	}
	if r.match == matchURI {
		target := resolveURI(from.base, name)
		// Confluent's registry resolves the names of all imports, also of indirect ones, against the base of the
		// schema. The author of an import cannot know that base, and may have meant the import's own.
		for _, base := range []*url.URL{r.base, from.base} {
			if i := r.indexOfURI(base, target); i >= 0 {
				return r.imported(i)
			}
		}
		if isSameURI(target, from.base) {
			return from, nil
		}
	}
	return jsonDocument{}, fmt.Errorf("%w: it has no reference with the name %s",
		payload.ErrSchema, printable.Excerpt(name))
}

func (r *jsonReferences) indexOfText(name string) int {
	return slices.IndexFunc(r.imports, func(s payload.Schema) bool { return s.Name == name })
}

// indexOfURI returns the import whose name is target if it is resolved against base, or -1.
func (r *jsonReferences) indexOfURI(base, target *url.URL) int {
	isTarget := func(s payload.Schema) bool { return isSameURI(resolveURI(base, s.Name), target) }
	return slices.IndexFunc(r.imports, isTarget)
}

// imported parses an import once, so that a cycle of references leads to the same nodes again.
func (r *jsonReferences) imported(i int) (jsonDocument, error) {
	if d, ok := r.parsed[i]; ok {
		return d, nil
	}
	location := cmp.Or(resolveURI(r.base, r.imports[i].Name), r.base)
	d, err := parseJSONDocument(r.imports[i].Text, location)
	if err == nil {
		r.parsed[i] = d
	}
	return d, err
}

// nameInReference returns the last part of a reference: "OrderPaid" for "#/$defs/OrderPaid", which Confluent's
// serializer for Go writes in place of a title, and also for "events/OrderPaid.schema.json".
func nameInReference(ref string) string {
	file, fragment, _ := strings.Cut(ref, "#")
	name := fragment[strings.LastIndexByte(fragment, '/')+1:]
	if name == "" && file != "" {
		name = strings.TrimSuffix(strings.TrimSuffix(path.Base(file), ".json"), ".schema")
	}
	if plain, err := url.PathUnescape(name); err == nil {
		return plain
	}
	return name
}
