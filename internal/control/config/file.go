package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const (
	// maxFile is the limit of a configuration file, in bytes.
	maxFile = 256 << 10
	// maxKey is the limit of a dotted key, in bytes. Each entry repeats the keys that it is nested in, so without
	// this limit a small file could take gigabytes.
	maxKey = 512
)

// version12 matches a directive that the decoder refuses. Values are read as text, so the version has no effect.
var version12 = regexp.MustCompile(`(?m)^(\x{feff}?%YAML +1\.)2`)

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
func parseYAML(name string, data []byte, ignored func(key string) bool) ([]Entry, error) {
	if len(data) > maxFile {
		return nil, fmt.Errorf("%s: too large for a configuration file, which has at most %d bytes; check that it is the right file", name, maxFile)
	}
	decoder := yaml.NewDecoder(bytes.NewReader(version12.ReplaceAll(data, []byte("${1}1"))))
	w := &walker{name: name, lines: map[string]int{}, ignored: ignored}
	for found := false; ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return w.entries, joinFirst(w.errs)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: invalid YAML: %s", name, syntaxError(err, data))
		}
		root := document.Content[0]
		if isNull(root) {
			continue // Templates leave empty documents.
		}
		if found {
			return nil, fmt.Errorf("file %s: found a second YAML document; a file may contain only one", w.at(root))
		}
		found = true
		w.walk("", root)
	}
}

// syntaxError returns the message for an error of the decoder, without an excerpt of the file.
func syntaxError(err error, data []byte) string {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	switch {
	case strings.HasPrefix(message, "unknown anchor"):
		// The decoder quotes the value, which may be a password.
		return "a value begins with *, but aliases are not supported; put the value in quotes"
	case !utf8.Valid(data), bytes.Contains(data, []byte{0}):
		return message + "; the file, including its comments, must be UTF-8, or UTF-16 with a byte order mark"
	}
	return message
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

// isPlain reports whether a node has neither an anchor nor a tag, and is not an alias.
func isPlain(n *yaml.Node) bool {
	return n.Kind != yaml.AliasNode && n.Anchor == "" && n.Style&yaml.TaggedStyle == 0
}

// walker flattens a YAML tree into dotted keys.
type walker struct {
	name    string
	ignored func(key string) bool
	lines   map[string]int
	entries []Entry
	errs    []error
}

func (w *walker) at(n *yaml.Node) string { return fmt.Sprintf("%s:%d", w.name, n.Line) }

func (w *walker) fail(n *yaml.Node, format string, args ...any) {
	w.errs = append(w.errs, fmt.Errorf("file %s: %s", w.at(n), fmt.Sprintf(format, args...)))
}

func (w *walker) walk(key string, n *yaml.Node) {
	switch {
	case !isPlain(n): // This also applies to an ignored key, because an alias could hide options.
		w.fail(n, "%s: anchors, aliases and tags are not supported", quoteKey(key))
	case n.Kind == yaml.MappingNode:
		for i := 0; i < len(n.Content); i += 2 {
			w.pair(key, n.Content[i], n.Content[i+1])
		}
	case n.Kind == yaml.ScalarNode && !isNull(n):
		w.set(key, n, n.Value)
	case w.ignored(key):
		w.set(key, n, "")
	case n.Kind == yaml.SequenceNode:
		w.fail(n, "%s: a list is not allowed here", quoteKey(key))
	default:
		w.fail(n, "%s has no value", quoteKey(key))
	}
}

func (w *walker) pair(prefix string, key, value *yaml.Node) {
	if prefix != "" {
		prefix += "."
	}
	switch {
	case key.Kind != yaml.ScalarNode, !isPlain(key), key.ShortTag() == "!!merge":
		w.fail(key, "a key must be plain text")
	case len(prefix)+len(key.Value) > maxKey:
		w.fail(key, "the line has a key of more than %d bytes, including the keys that it is nested in", maxKey)
	default:
		w.walk(prefix+key.Value, value)
	}
}

func (w *walker) set(key string, n *yaml.Node, text string) {
	if key == "" {
		// The text is not quoted, because it may hold a password.
		w.fail(n, "the line is not of the form key: value")
		return
	}
	if line, dup := w.lines[key]; dup {
		w.fail(n, "%s is set twice, first in line %d", quoteKey(key), line)
		return
	}
	w.lines[key] = n.Line
	w.entries = append(w.entries, Entry{Key: key, Text: text, Where: w.at(n)})
}

func quoteKey(key string) string {
	if key == "" {
		return "the file"
	}
	return fmt.Sprintf("%q", key)
}
