package agg

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/weirstream/weir/codec"
)

// rankingKind returns the Kind of Top and TopFunc. The Kind has a checksum of the records' schema,
// so a restore refuses records that it would misread, even if the snapshot has no schema.
func rankingKind(n int, score string, f codec.Format) string {
	records := f.ID
	if f.Schema != "" {
		var tree any
		text := []byte(f.Schema)
		if f.ID == "avro" && json.Unmarshal(text, &tree) == nil {
			text = fmt.Append(nil, avroNames{}.erase(tree))
		}
		records += fmt.Sprintf(" %08x", crc32.ChecksumIEEE(text))
	}
	return fmt.Sprintf("ranking(%d,%s,%s)", n, score, records)
}

// avroNames numbers the named types of an Avro schema in the order of their definition.
type avroNames map[string]int

// erase returns the parts of a schema that determine the encoding and the meaning of a value. It
// omits the names of types, so that a Go type may be renamed or moved.
func (names avroNames) erase(schema any) any {
	switch s := schema.(type) {
	case string:
		if i, ok := names[unqualified(s)]; ok {
			return i
		}
	case []any:
		var union []any
		for _, branch := range s {
			union = append(union, names.erase(branch))
		}
		return union
	case map[string]any:
		if name, ok := s["name"].(string); ok {
			names[unqualified(name)] = len(names)
		}
		parts := []any{s["type"], s["logicalType"], s["size"], s["symbols"], names.erase(s["items"]), names.erase(s["values"])}
		fields, _ := s["fields"].([]any)
		for _, f := range fields {
			field, _ := f.(map[string]any)
			parts = append(parts, field["name"], names.erase(field["type"]))
		}
		return parts
	}
	return schema
}

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
