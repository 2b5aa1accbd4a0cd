package config

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"

	"github.com/weirstream/weir/internal/base/printable"
)

// ReadFile applies a YAML file as the File layer. Keys may be dotted, nested or a mix of both.
func (s *Set) ReadFile(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return fmt.Errorf("configuration file: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err != nil {
		return fmt.Errorf("configuration file: %w", err)
	}
	return s.ParseFile(name, data)
}

// ParseFile applies the content of a YAML file.
func (s *Set) ParseFile(name string, data []byte) error {
	entries, err := parseYAML(name, data, s.isClusterKey)
	if err != nil {
		return err
	}
	return s.Apply(File, s.withoutClusterKeys(name, entries))
}

// parseYAML returns the settings in a YAML text, each with its file and line. A key for which
// ignored returns true may also have a list or no value.
func parseYAML(name string, data []byte, ignored func(key string) bool) (entries []Entry, err error) {
	if len(data) > maxFile {
		return nil, fmt.Errorf("%s: too large for a configuration file, which has at most %d bytes; check that it is the right file", name, maxFile)
	}
	text, err := decodeText(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	text, second := onlyDocument(text)
	if second > 0 {
		return nil, fmt.Errorf("file %s:%d: found a second YAML document; a file may contain only one", name, second)
	}
	// The parser is known to panic on odd input.
	defer func() {
		if r := recover(); r != nil {
			entries, err = nil, fmt.Errorf("%s: invalid YAML (%v)", name, r)
		}
	}()
	tokens := lexer.Tokenize(text)
	if err := checkSize(tokens); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	tree, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		return nil, fmt.Errorf("%s: invalid YAML: %s", name, printable.Head(syntaxError(err), 300))
	}
	w := &walker{name: name, lines: map[string]int{}, ignored: ignored}
	for _, d := range tree.Docs {
		if d.Body != nil && d.Body.Type() != ast.NullType && d.Body.Type() != ast.CommentType {
			w.walk("", d.Body)
		}
	}
	return w.entries, joinFirst(w.errs)
}

// syntaxError returns the parser's message and line number, without an excerpt of the file.
func syntaxError(err error) string {
	var y yaml.Error
	if !errors.As(err, &y) {
		return err.Error()
	}
	if t := y.GetToken(); t != nil && t.Position != nil {
		return fmt.Sprintf("line %d: %s", t.Position.Line, y.GetMessage())
	}
	return y.GetMessage()
}

// walker flattens a YAML tree into dotted keys.
type walker struct {
	name    string
	ignored func(key string) bool
	lines   map[string]int
	entries []Entry
	errs    []error
}

func (w *walker) at(n ast.Node) string {
	if t := n.GetToken(); t != nil && t.Position != nil {
		return fmt.Sprintf("%s:%d", w.name, t.Position.Line)
	}
	return w.name
}

func (w *walker) fail(n ast.Node, format string, args ...any) {
	w.errs = append(w.errs, fmt.Errorf("file %s: %s", w.at(n), fmt.Sprintf(format, args...)))
}

func (w *walker) walk(key string, n ast.Node) {
	switch n := n.(type) {
	case *ast.MappingNode:
		for _, v := range n.Values {
			w.pair(key, v)
		}
	case *ast.MappingValueNode:
		w.pair(key, n)
	case *ast.StringNode:
		w.set(key, n, n.Value)
	case *ast.LiteralNode:
		w.set(key, n, n.Value.Value)
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		w.set(key, n, n.GetToken().Value)
	case *ast.NullNode:
		w.unsupported(key, n, " has no value")
	case *ast.SequenceNode:
		w.unsupported(key, n, ": a list is not allowed here")
	default:
		w.unsupported(key, n, ": anchors, aliases and tags are not supported")
	}
}

// unsupported reports a value that no option can take. A key that is ignored may have a list
// or no value; an anchor or an alias could hide options.
func (w *walker) unsupported(key string, n ast.Node, problem string) {
	if plain := n.Type() == ast.NullType || n.Type() == ast.SequenceType; plain && w.ignored(key) {
		w.set(key, n, "")
		return
	}
	w.fail(n, "%s%s", quoteKey(key), problem)
}

func (w *walker) pair(prefix string, v *ast.MappingValueNode) {
	var name string
	switch k := v.Key.(type) {
	case *ast.StringNode:
		name = k.Value
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.NullNode:
		name = k.GetToken().Value
	default:
		w.fail(v, "a key must be plain text")
		return
	}
	if prefix != "" {
		name = prefix + "." + name
	}
	w.walk(name, v.Value)
}

func (w *walker) set(key string, n ast.Node, text string) {
	if key == "" {
		// The text is not quoted, because it may hold a password.
		w.fail(n, "the line is not of the form key: value")
		return
	}
	if line, dup := w.lines[key]; dup {
		w.fail(n, "%s is set twice, first in line %d", quoteKey(key), line)
		return
	}
	if t := n.GetToken(); t != nil && t.Position != nil {
		w.lines[key] = t.Position.Line
	}
	w.entries = append(w.entries, Entry{Key: key, Text: text, Where: w.at(n)})
}

func quoteKey(key string) string {
	if key == "" {
		return "the file"
	}
	return fmt.Sprintf("%q", key)
}
