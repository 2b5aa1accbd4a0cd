// Package avroread decodes Avro into Go values, for container files and schema registries.
//
// Parse reads a writer's schema and keeps only what decides the meaning of the bytes.
// NewDecoder matches it with a Go type and derives a schema of the same encoding that
// has the names and logical types of that Go type. The Avro library decodes with that one.
// A Writer follows the same units of time as reading, and reports the values that its schema rounds.
package avroread

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// maxElements limits the JSON values of a schema's text. A column takes up to 20.
const maxElements = 500_000

// Schema is a writer's schema. It is safe for concurrent use.
type Schema struct {
	root  *node
	nodes int // The ids of its nodes are below this.
}

// node is a type of a schema. All uses of a named type share one node.
type node struct {
	id       int
	kind     string // a primitive, record, enum, fixed, array, map or union
	name     string
	aliases  []string // the former names of a record
	logical  string
	connect  string // the name of the type in Kafka Connect
	scale    int
	size     int
	symbols  []any
	columns  []string
	required []string // the columns without a default; see hasDefault
	children []*node  // the types of the columns, the branches, or the type of the items
}

type object = map[string]any

// Parse parses the last text; those before it define the named types that it refers to.
// It accepts any name and ignores the values of defaults, the aliases of fields and documentation, which play no part
// in reading what the schema wrote.
func Parse(texts ...string) (*Schema, error) {
	p := parser{named: map[string]*node{}}
	var root *node
	for _, text := range texts {
		tree, err := parseJSON(text)
		if err != nil {
			return nil, err
		}
		root = p.parse(tree, "")
	}
	for _, ref := range p.forward {
		if found := p.lookUp(ref.node.name, ref.namespace); found != nil {
			*ref.node = *found
		} else {
			p.fail("unknown type %s", printable.Excerpt(ref.node.name))
		}
	}
	if p.err != nil {
		return nil, p.err
	}
	return &Schema{root: root, nodes: p.nodes}, nil
}

// notJSON finds strings, and outside them the comments and numbers that Java and Python
// accept although JSON does not.
var notJSON = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"|NaN|-?Infinity|/\*.*?\*/|//[^\n]*`)

func parseJSON(text string) (tree any, err error) {
	if n := strings.Count(text, ",") + strings.Count(text, "{") + strings.Count(text, "["); n > maxElements {
		return nil, fmt.Errorf("the schema has %d elements, and the limit is %d", n, maxElements)
	}
	if !json.Valid([]byte(text)) {
		text = notJSON.ReplaceAllStringFunc(text, func(found string) string {
			switch found[0] {
			case '"':
				return found
			case '/':
				return " "
			}
			return "null"
		})
	}
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&tree); err != nil {
		return nil, fmt.Errorf("the schema %s is not JSON: %s", printable.Excerpt(text), err.Error()) // Not wrapped: io.EOF would mean the end of a file.
	}
	return tree, nil
}

type parser struct {
	named   map[string]*node
	forward []reference // uses of names that were not defined yet
	nodes   int
	err     error // the first one
}

type reference struct {
	node      *node
	namespace string
}

func (p *parser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

func (p *parser) add(kind string) *node {
	p.nodes++
	return &node{id: p.nodes - 1, kind: kind}
}

func isPrimitive(kind string) bool {
	switch kind {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return true
	}
	return false
}

func isComplex(kind string) bool {
	switch kind {
	case "record", "error", "enum", "fixed", "array", "map":
		return true
	}
	return false
}

func (p *parser) lookUp(name, namespace string) *node {
	return cmp.Or(p.named[qualify(name, namespace)], p.named[name])
}

func qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func (p *parser) parse(tree any, namespace string) *node {
	switch tree := tree.(type) {
	case string:
		if isPrimitive(tree) {
			return p.add(tree)
		}
		if n := p.lookUp(tree, namespace); n != nil {
			return n
		}
		n := p.add("")
		n.name = tree
		p.forward = append(p.forward, reference{n, namespace})
		return n
	case []any:
		n := p.add("union")
		for _, branch := range tree {
			n.children = append(n.children, p.parse(branch, namespace))
		}
		return n
	case object:
		return p.parseObject(tree, namespace)
	}
	p.fail("a type is missing, or is not a name, a list or an object")
	return p.add("null")
}

func (p *parser) parseObject(o object, namespace string) *node {
	kind, _ := o["type"].(string)
	if !isPrimitive(kind) && !isComplex(kind) {
		return p.parse(o["type"], namespace)
	}
	n := p.add(kind)
	p.annotate(n, o)
	switch kind {
	case "array":
		n.children = []*node{p.parse(o["items"], namespace)}
	case "map":
		n.children = []*node{p.parse(o["values"], namespace)}
	case "enum":
		p.define(n, o, namespace)
		n.symbols, _ = o["symbols"].([]any)
	case "fixed":
		p.define(n, o, namespace)
		var err error
		if n.size, err = integer(o["size"]); err != nil || n.size < 0 {
			p.fail("fixed type %s has no valid size", printable.Excerpt(n.name))
		}
	case "record", "error":
		n.kind = "record"
		aliases, _ := o["aliases"].([]any)
		for _, alias := range aliases {
			if name, ok := alias.(string); ok {
				n.aliases = append(n.aliases, name)
			}
		}
		p.parseFields(n, o, p.define(n, o, namespace))
	}
	return n
}

// define registers a named type and returns its namespace.
func (p *parser) define(n *node, o object, namespace string) string {
	if own, ok := o["namespace"].(string); ok {
		namespace = own
	}
	name, _ := o["name"].(string)
	n.name = qualify(name, namespace)
	p.named[n.name] = n
	return namespaceOf(n.name)
}

func namespaceOf(full string) string { return full[:max(strings.LastIndexByte(full, '.'), 0)] }

func (p *parser) parseFields(n *node, o object, namespace string) {
	fields, ok := o["fields"].([]any)
	if !ok {
		p.fail("record %s has no list of fields", printable.Excerpt(n.name))
	}
	for _, f := range fields {
		f, _ := f.(object)
		name, ok := f["name"].(string)
		if !ok {
			p.fail("record %s has a field without a name", printable.Excerpt(n.name))
		}
		n.columns = append(n.columns, name)
		child := p.parseField(f, namespace)
		n.children = append(n.children, child)
		defaultsToNull := child.kind == "union" && len(child.children) > 1 && child.children[0].kind == "null"
		if _, ok := f["default"]; !ok && !defaultsToNull {
			n.required = append(n.required, name)
		}
	}
}

func (p *parser) parseField(f object, namespace string) *node {
	// Some writers put the attributes of the type into the field.
	if kind, _ := f["type"].(string); isComplex(kind) && p.lookUp(kind, namespace) == nil {
		return p.parseObject(f, namespace)
	}
	first := p.nodes
	n := p.parse(f["type"], namespace)
	target := n
	for _, branch := range n.children {
		if n.kind == "union" && branch.kind != "null" {
			target = branch
			break
		}
	}
	lacksScale := target.logical == "decimal" && target.scale == 0 && f["logicalType"] == "decimal"
	if target.id >= first && (target.logical == "" && f["logicalType"] != nil || lacksScale) {
		p.annotate(target, f)
	}
	return n
}

// annotate reads the attributes that give the bytes of a type a meaning.
func (p *parser) annotate(n *node, o object) {
	n.logical, _ = o["logicalType"].(string)
	if name, ok := o["connect.name"].(string); ok {
		n.connect = name
	}
	scale := o["scale"]
	if n.connect == "org.apache.kafka.connect.data.Decimal" {
		n.logical = "decimal"
		parameters, _ := o["connect.parameters"].(object)
		if scale == nil {
			scale = parameters["scale"]
		}
	}
	if n.logical == "decimal" && scale != nil {
		var err error
		if n.scale, err = integer(scale); err != nil {
			p.fail("the scale of a decimal is %s, not an integer", printable.Excerpt(fmt.Sprint(scale)))
		}
	}
}

// integer reads a number, which may be in quotes.
func integer(v any) (int, error) {
	f, err := strconv.ParseFloat(fmt.Sprint(v), 64)
	if err != nil || f != math.Trunc(f) || math.Abs(f) > math.MaxInt32 {
		return 0, errors.New("not an integer")
	}
	return int(f), nil
}
