package registry

// This file finds the types of records in a JSON Schema, and their names.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
)

// jsonBranch is the schema of one type of record.
type jsonBranch struct {
	// title names the type. In the result of parseJSONBranches, it may come from a reference to node.
	title string
	node  jsonSchema
	// root is the document that contains node.
	root any
}

// jsonBranches has the branches of a composition, or else only the schema itself.
type jsonBranches []jsonBranch

func parseJSONBranch(text string) (jsonBranch, error) {
	var root any
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		return jsonBranch{}, fmt.Errorf("%w: %w", payload.ErrSchema, err)
	}
	return newJSONBranch(root, root), nil
}

func newJSONBranch(root, node any) jsonBranch {
	b := jsonBranch{root: root}
	b.node, _ = node.(jsonSchema)
	b.title, _ = b.node["title"].(string)
	return b
}

// caseIn returns the case that takes the records of b, or nil. Confluent's serializer for Java gives the class
// OrderPaid the title "Order Paid", so a title that no case has is compared again without its spaces.
func (b jsonBranch) caseIn(o *payload.OneOf) *payload.Case {
	return cmp.Or(o.Find(b.title), o.Find(withoutSpaces(b.title)))
}

func withoutSpaces(title string) string { return strings.ReplaceAll(title, " ", "") }

// indexOf returns the branch with which a case is written, or -1. It prefers a title that matches with its spaces.
func (bs jsonBranches) indexOf(o *payload.OneOf, c *payload.Case) int {
	if i := slices.IndexFunc(bs, func(b jsonBranch) bool { return o.Find(b.title) == c }); i >= 0 {
		return i
	}
	return slices.IndexFunc(bs, func(b jsonBranch) bool { return b.caseIn(o) == c })
}

// alternatives returns the schemas in the "oneOf" and "anyOf" of b. Beside properties, these only constrain one type.
func (b jsonBranch) alternatives() []any {
	if b.node["properties"] != nil {
		return nil
	}
	oneOf, _ := b.node["oneOf"].([]any)
	anyOf, _ := b.node["anyOf"].([]any)
	return slices.Concat(oneOf, anyOf)
}

func parseJSONBranches(text string, imports payload.Imports) (jsonBranches, error) {
	whole, err := parseJSONBranch(text)
	if err != nil {
		return nil, err
	}
	f := branchFinder{imports: imports, documents: map[string]any{}, reached: map[uintptr]bool{}}
	if whole.alternatives() == nil {
		f.add(whole, "", "")
	} else if err := f.addAlternatives(whole, whole.title); err != nil {
		return nil, err
	}
	if len(f.found) == 0 {
		return jsonBranches{whole}, nil
	}
	return f.found, nil
}

// branchFinder follows the compositions and references of a schema until it reaches a title or a plain schema.
type branchFinder struct {
	imports payload.Imports
	// documents has the imports that are parsed, by name.
	documents map[string]any
	// reached has the targets of references, which may form a cycle.
	reached map[uintptr]bool
	found   jsonBranches
}

// add adds the types for which b stands. If b has no title, its type is named by outerTitle, which is the title of a
// schema that stands only for b, or else by refName.
func (f *branchFinder) add(b jsonBranch, outerTitle, refName string) {
	if isNull(b.node) || b.title == "" && f.addBehind(b, outerTitle) {
		return
	}
	b.title = cmp.Or(b.title, outerTitle, refName)
	f.found = append(f.found, b)
}

func isNull(node any) bool { return newJSONBranch(nil, node).node["type"] == "null" }

// addBehind adds the alternatives or the target of b in its place, and reports whether it has. It does not if they
// would lack a constraint of b. Nor does it if a reference leads nowhere, which must affect only the records of b.
func (f *branchFinder) addBehind(b jsonBranch, outerTitle string) bool {
	if b.node["required"] != nil || b.node["properties"] != nil || b.node["additionalProperties"] == any(false) {
		return false
	}
	before := len(f.found)
	var err error
	switch ref, isRef := b.node["$ref"].(string); {
	case b.alternatives() != nil:
		err = f.addAlternatives(b, outerTitle)
	case isRef:
		err = f.addTarget(b, ref, outerTitle)
	default:
		return false
	}
	if err != nil {
		f.found = f.found[:before]
	}
	return err == nil
}

// addAlternatives adds the alternatives of a schema. Its title names the alternative if there is only one beside null.
func (f *branchFinder) addAlternatives(of jsonBranch, title string) error {
	nodes := slices.DeleteFunc(of.alternatives(), isNull)
	if len(nodes) > 1 {
		title = ""
	}
	for _, node := range nodes {
		b := newJSONBranch(of.root, node)
		ref, isRef := b.node["$ref"].(string)
		if !isRef {
			f.add(b, title, "")
		} else if err := f.addTarget(b, ref, cmp.Or(b.title, title)); err != nil {
			return err
		}
	}
	return nil
}

// addTarget adds the schema to which a reference in from leads.
func (f *branchFinder) addTarget(from jsonBranch, ref, outerTitle string) error {
	target, err := f.resolve(from.root, ref)
	if err != nil {
		return err
	}
	id := reflect.ValueOf(target.node).Pointer()
	if target.node != nil && f.reached[id] {
		return nil
	}
	f.reached[id] = true
	f.add(target, outerTitle, nameInReference(ref))
	return nil
}

// resolve returns the target of a reference in the document root. A reference is a URI: the part before "#" names an
// import, and the rest selects a schema in that document.
func (f *branchFinder) resolve(root any, ref string) (_ jsonBranch, err error) {
	name, fragment, _ := strings.Cut(ref, "#")
	if f.indexOf(ref) >= 0 { // The name of an import may itself contain "#".
		name, fragment = ref, ""
	}
	if name != "" {
		if root, err = f.document(name); err != nil {
			return jsonBranch{}, err
		}
	}
	node := localSchema(root, "#"+fragment)
	if node == nil {
		return jsonBranch{}, fmt.Errorf(`%w: the part after "#" in the reference %s is not the path of a schema`,
			payload.ErrSchema, printable.Excerpt(ref))
	}
	return newJSONBranch(root, node), nil
}

func (f *branchFinder) indexOf(name string) int {
	return slices.IndexFunc(f.imports, func(s payload.Schema) bool { return s.Name == name })
}

// document returns the parsed import of a name.
func (f *branchFinder) document(name string) (any, error) {
	if root, ok := f.documents[name]; ok {
		return root, nil
	}
	i := f.indexOf(name)
	if i < 0 {
		return nil, fmt.Errorf("%w: it has no reference with the name %s", payload.ErrSchema, printable.Excerpt(name))
	}
	b, err := parseJSONBranch(f.imports[i].Text)
	f.documents[name] = b.root
	return b.root, err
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
