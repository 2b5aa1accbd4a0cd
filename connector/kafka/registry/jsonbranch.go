package registry

// This file finds the types of records in a JSON Schema, and their names.

import (
	"cmp"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
)

// jsonBranch is the schema of one type of record.
type jsonBranch struct {
	// title names the type. In the result of parseJSONBranches, it may come from a reference to node.
	title string
	node  jsonSchema
	// jsonDocument contains node.
	jsonDocument
}

// jsonBranches has the branches of a composition, or else only the schema itself.
type jsonBranches []jsonBranch

func parseJSONBranch(text string) (jsonBranch, error) {
	d, err := parseJSONDocument(text, &url.URL{Path: "/"}) // A registry gives a schema no URI.
	return newJSONBranch(d, d.root), err
}

func newJSONBranch(d jsonDocument, node any) jsonBranch {
	b := jsonBranch{jsonDocument: d}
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

// jsonBranchesFor returns the branches with which the cases of o are read and written.
//
// Earlier releases matched references only by their text, and named a branch after the last reference that they could
// follow. A program may have a case of that name, whose records must not become those of an unknown type. Such a
// program keeps the branches that it had.
func jsonBranchesFor(o *payload.OneOf, text string, imports payload.Imports) (jsonBranches, error) {
	resolved, err := parseJSONBranches(text, imports, matchURI)
	if err != nil {
		return nil, err
	}
	literal, _ := parseJSONBranches(text, imports, matchText) // After an error, there is no branch to keep.
	isNeeded := func(b jsonBranch) bool {
		c := b.caseIn(o)
		// A single branch takes every record, so its target could only add reasons to refuse one.
		return c != nil && (len(literal) == 1 || resolved.indexOf(o, c) < 0)
	}
	if slices.ContainsFunc(literal, isNeeded) {
		return literal, nil
	}
	return resolved, nil
}

func parseJSONBranches(text string, imports payload.Imports, match referenceMatch) (jsonBranches, error) {
	whole, err := parseJSONBranch(text)
	if err != nil {
		return nil, err
	}
	f := branchFinder{references: newJSONReferences(whole.base, imports, match), reached: map[uintptr]bool{}}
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
	references *jsonReferences
	// reached has the targets of references, which may form a cycle.
	reached map[uintptr]bool
	found   jsonBranches
}

// add adds the types for which b stands. If b has no title, its type is named by outerTitle, which is the title of a
// schema that stands only for b, or else by refName.
func (f *branchFinder) add(b jsonBranch, outerTitle, refName string) {
	if isNull(b.node) {
		return
	}
	if b.title == "" && f.addBehind(b, outerTitle) {
		return
	}
	b.title = cmp.Or(b.title, outerTitle, refName)
	f.found = append(f.found, b)
}

func isNull(node any) bool { return newJSONBranch(jsonDocument{}, node).node["type"] == "null" }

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
		b := newJSONBranch(of.jsonDocument, node)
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
	target, err := f.references.resolve(from.jsonDocument, ref)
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
