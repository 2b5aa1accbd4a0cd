package avroread

// This file finds the records in the schema of a topic with several types, which is a record or a union of records.

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/connector/internal/columns"
)

// Name returns the full name of a named type, and otherwise its kind, such as "string".
func (s *Schema) Name() string { return cmp.Or(s.root.name, s.root.kind) }

// Aliases returns the former names of a record.
func (s *Schema) Aliases() []string { return s.root.aliases }

// IsRecord reports whether s is a record.
func (s *Schema) IsRecord() bool { return s.root.kind == "record" }

// Branches returns nil unless s is a union.
func (s *Schema) Branches() (branches []*Schema) {
	if s.root.kind != "union" {
		return nil
	}
	for _, n := range s.root.children {
		branches = append(branches, &Schema{root: n, nodes: s.nodes})
	}
	return branches
}

// SelectRecord finds a record in the last text, which must be that record or a union with it. A name without a dot
// selects the only record of that name in any namespace. The results are the bytes that precede the record in a
// value, and a schema of the record that refers to no other.
func SelectRecord(name string, texts ...string) (prefix []byte, record *avro.Schema, err error) {
	s, err := parseForWriting(texts)
	if err != nil {
		return nil, nil, err
	}
	root := s.Root()
	branches := root.Branches
	if branches == nil {
		branches = []avro.SchemaNode{*root}
	}
	var names []string
	var records []*avro.Schema
	var matches []int
	for i := range branches {
		own, err := branches[i].Schema(avro.WithLaxNames(nil))
		if err != nil {
			return nil, nil, err
		}
		records = append(records, own)
		names = append(names, fullName(own.Root()))
		if shortName(names[i]) == name {
			matches = append(matches, i)
		}
	}
	if exact := slices.Index(names, name); exact >= 0 {
		matches = []int{exact}
	}
	if len(matches) != 1 {
		return nil, nil, fmt.Errorf("the schema has %d records with the name %s; its types are %s",
			len(matches), name, columns.List(names))
	}
	if root.Branches != nil {
		prefix = binary.AppendVarint(nil, int64(matches[0]))
	}
	return prefix, records[matches[0]], nil
}

// fullName returns the name by which a union knows a branch.
func fullName(n *avro.SchemaNode) string {
	if isRecord(n) || n.Type == "enum" || n.Type == "fixed" {
		return qualify(n.Name, n.Namespace)
	}
	return n.Type
}

func shortName(full string) string { return full[strings.LastIndexByte(full, '.')+1:] }

func isRecord(n *avro.SchemaNode) bool { return n.Type == "record" || n.Type == "error" }
