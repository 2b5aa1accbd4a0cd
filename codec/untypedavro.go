package codec

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/encoding/avrotype"
	"github.com/weirstream/weir/internal/encoding/protoshape"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/encoding/timetext"
)

// untypedAvro decodes by the stored schema alone.
func untypedAvro(text string) (Decoder, bool) {
	s, err := avro.Parse(text, append(customTypes(true), exactTypes()...)...)
	if err != nil {
		return nil, false
	}
	root := s.Root()
	// See avrotype.Type.Box.
	boxed := root.Type == "record" && root.Name == "value" && len(root.Fields) == 1 && root.Fields[0].Name == "value"
	order := avroOrder{named: map[string]*avro.SchemaNode{}, shapes: map[*avro.SchemaNode]*protoshape.Shape{}}
	order.collect(root, 0)
	return func(src []byte) (v any, err error) {
		defer func() {
			// The bytes are unvalidated, so the library may panic.
			if p := recover(); p != nil {
				v, err = nil, &DecodeError{Format: "avro", Err: fmt.Errorf("panic: %v", p)}
			}
		}()
		rest, err := s.Decode(src, &v)
		if err == nil && len(rest) > 0 {
			err = fmt.Errorf("%d trailing bytes", len(rest))
		}
		if err != nil {
			return nil, &DecodeError{Format: "avro", Offset: len(src) - len(rest), Err: avrotype.ExplainDepth(err)}
		}
		v = order.value(root, v)
		if r, ok := v.(Record); ok && boxed {
			v = r[0].Value
		}
		return v, nil
	}, true
}

// exactTypes returns the logical types of the exact forms.
func exactTypes() []avro.SchemaOpt {
	return []avro.SchemaOpt{
		avro.NewCustomType(schema.ZonedTimeType, nil, func(s string, _ *avro.SchemaNode) (time.Time, error) {
			return timetext.ParseZoned([]byte(s))
		}),
		avro.NewCustomType(schema.JSONType, nil, func(s string, _ *avro.SchemaNode) (text json.RawMessage, err error) {
			err = json.Unmarshal([]byte(cmp.Or(s, "null")), &text)
			return text, err
		}),
	}
}

// entriesAsMap converts the entries of a map whose keys are not strings. A key becomes its text, as in JSON. If two
// keys have the same text, the entries stay a list.
func entriesAsMap(entries []any) any {
	m := make(map[string]any, len(entries))
	for _, e := range entries {
		entry, _ := e.(Record)
		key, _ := entry.Get("key")
		text, _ := json.Marshal(JSONValue(key)) // A result of JSONValue can always be encoded.
		name := string(text)
		_ = json.Unmarshal(text, &name) // Only a string loses its quotes.
		m[name], _ = entry.Get("value")
	}
	if len(m) < len(entries) {
		return entries
	}
	return m
}

// avroOrder puts the fields of records in the order of the schema, and decodes Protobuf messages.
type avroOrder struct {
	named  map[string]*avro.SchemaNode
	shapes map[*avro.SchemaNode]*protoshape.Shape
}

func fullName(n *avro.SchemaNode) string {
	if n.Namespace != "" {
		return n.Namespace + "." + n.Name
	}
	return n.Name
}

// collect indexes the named types, to which other types can refer, and the shapes of messages.
func (o avroOrder) collect(n *avro.SchemaNode, depth int) {
	if n == nil || depth > maxLayoutDepth {
		return
	}
	if n.Type == "record" {
		o.named[fullName(n)] = n
	}
	if stored, ok := n.Props[schema.MessageKey]; ok && n.LogicalType == schema.MessageType {
		text, _ := json.Marshal(stored) // It was decoded from JSON.
		if shape, err := protoshape.Parse(string(text)); err == nil {
			o.shapes[n] = &shape
		}
	}
	for i := range n.Fields {
		o.collect(&n.Fields[i].Type, depth+1)
	}
	o.collect(n.Items, depth+1)
	o.collect(n.Values, depth+1)
	for i := range n.Branches {
		o.collect(&n.Branches[i], depth+1)
	}
}

func (o avroOrder) value(n *avro.SchemaNode, v any) any {
	if known := o.named[n.Type]; known != nil {
		n = known
	}
	switch v := v.(type) {
	case map[string]any:
		return o.object(n, v)
	case []byte:
		if shape := o.shapes[cmp.Or(branch(n, "bytes", o), n)]; shape != nil {
			return untypedMessage(shape, shape.Message, v, 0)
		}
	case []any:
		item := n
		if n.Type == "union" {
			item = branch(n, "array", o)
		}
		if item == nil || item.Items == nil {
			return v
		}
		for i := range v {
			v[i] = o.value(item.Items, v[i])
		}
		if item.Items.Doc == schema.EntryDoc {
			return entriesAsMap(v)
		}
	}
	return v
}

// object converts the decoded value of a record or a map.
func (o avroOrder) object(n *avro.SchemaNode, v map[string]any) any {
	if n.Type == "union" {
		record, values := branch(n, "record", o), branch(n, "map", o)
		if n = record; n == nil {
			n = values
		}
	}
	switch {
	case n == nil:
		return v
	case n.Type == "record" && n.Doc == schema.TargetDoc && len(n.Fields) == 1:
		return o.value(&n.Fields[0].Type, v[n.Fields[0].Name])
	case n.Type == "record":
		out := make(Record, 0, len(n.Fields))
		for i := range n.Fields {
			f := &n.Fields[i]
			out = append(out, Field{f.Name, o.value(&f.Type, v[f.Name])})
		}
		return out
	case n.Values != nil:
		for k := range v {
			v[k] = o.value(n.Values, v[k])
		}
	}
	return v
}

// branch returns the first branch of a union that has the given type, or nil.
func branch(n *avro.SchemaNode, kind string, o avroOrder) *avro.SchemaNode {
	for i := range n.Branches {
		b := &n.Branches[i]
		if known := o.named[b.Type]; known != nil {
			b = known
		}
		if b.Type == kind {
			return b
		}
	}
	return nil
}
