package registry

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// JSONOneOf is [JSON] for a topic with several types of records. T is as for [AvroOneOf], and the name of a record is
// the "title" of its schema. A title that no field has is compared without its spaces, so "Order Paid" matches
// OrderPaid. Without a title, the name is the last part of the "$ref" that leads to the schema, such as
// "#/$defs/OrderPaid". Confluent's serializers for Java and Go write these two forms.
//
// Use [RecordNameStrategy] or [TopicRecordNameStrategy] to write. With only [Subject], each type registers its schema
// as a version of that subject, which needs the compatibility level NONE.
//
// A schema may also be a "oneOf" or "anyOf" of such schemas, or of references such as
// "events.json#/definitions/OrderPaid". JSON does not name its branch, so the members of a record must then select
// exactly one branch by "required", "additionalProperties", "const" and "enum". Any other record is neither read nor
// written.
//
// A "$ref" selects the registry's reference of that name. If there is none, both are compared as URIs, relative to the
// "$id" at the top of their document, so "./paid.json" also selects the reference "paid.json".
func JSONOneOf[T any](r *Registry, opts ...Option) (codec.Codec[T], error) {
	o, err := newJSONOneOf(reflect.TypeFor[T](), opts)
	if err != nil {
		return nil, err
	}
	return Framed(r, payload.Encoding[T]{
		Name:         "json",
		Type:         sr.TypeJSON,
		OneOf:        o,
		NeedsImports: true,
		Decoder: func(writer string, imports payload.Imports, _ func(string)) (func([]byte) (T, error), error) {
			branches, err := jsonBranchesFor(o, writer, imports)
			return typedDecoder[T](branches.decoder(o)), err
		},
	}, opts...)
}

func newJSONOneOf(t reflect.Type, opts []Option) (*payload.OneOf, error) {
	o, err := payload.NewOneOf(t, nil)
	if err != nil {
		return nil, err
	}
	config, err := newOneOfConfig(o, opts)
	if err != nil {
		return nil, err
	}
	for _, c := range o.Cases {
		c.Encoding = jsonCaseEncoding(o, c)
		if config.schema == "" {
			continue
		}
		if c.Encoding.Append, err = c.Encoding.Encoder(config.schema, nil); err != nil {
			return nil, fmt.Errorf("JSON Schema for %s: %w", t, err)
		}
	}
	return o, nil
}

func jsonCaseEncoding(o *payload.OneOf, c *payload.Case) payload.Encoding[any] {
	t := c.Field.Type.Elem()
	plain := anycodec.JSON(t)
	write := func(dst []byte, pointer any) ([]byte, error) {
		return plain.Append(dst, erased.RefOf(reflect.ValueOf(pointer)))
	}
	return payload.Encoding[any]{
		Name:         "json",
		Type:         sr.TypeJSON,
		NeedsImports: true,
		Append:       write,
		Schema:       func(text string) (*payload.Schema, error) { return jsonWriterSchema(t, c.Name, text) },
		Encoder: func(schema string, imports payload.Imports) (func([]byte, any) ([]byte, error), error) {
			branches, err := jsonBranchesFor(o, schema, imports)
			if err != nil {
				return nil, err
			}
			own := branches.indexOf(o, c)
			if own < 0 {
				return nil, fmt.Errorf("neither the schema nor one of its branches has the title %s", c.Name)
			}
			return func(dst []byte, pointer any) ([]byte, error) {
				out, err := write(dst, pointer)
				if err != nil {
					return dst, err
				}
				return out, branches.require(own, out[len(dst):])
			}, checkParts(branches[own].root, branches[own].node, t, checkWritten)
		},
	}
}

func (bs jsonBranches) decoder(o *payload.OneOf) caseDecoder {
	var decoders []caseDecoder
	for _, b := range bs {
		decoders = append(decoders, b.decoder(o))
	}
	if len(decoders) == 1 {
		return decoders[0]
	}
	return func(src []byte) (*payload.Case, erased.Ref, error) {
		i, err := bs.choose(src)
		if err != nil {
			return nil, erased.Ref{}, err
		}
		return decoders[i](src)
	}
}

func (b jsonBranch) decoder(o *payload.OneOf) caseDecoder {
	if b.title == "" {
		return refusing(errors.New(`the schema has no "title" that names its type; ` +
			`add one, or read the topic with registry.JSON`))
	}
	c := b.caseIn(o)
	if c == nil {
		return refusing(o.Unknown(b.title))
	}
	t := c.Field.Type.Elem()
	if err := checkParts(b.root, b.node, t, checkNames); err != nil {
		return refusing(fmt.Errorf("record %s: %w", c.Name, err))
	}
	decode := anycodec.JSONInput(t)
	return func(src []byte) (*payload.Case, erased.Ref, error) {
		target := erased.New(t)
		return c, target, decode(src, target)
	}
}

// choose returns the index of the only branch that admits a document.
func (bs jsonBranches) choose(document []byte) (int, error) {
	if len(bs) == 1 {
		return 0, nil
	}
	var members map[string]any
	if err := json.Unmarshal(document, &members); err != nil {
		return 0, err
	}
	admits := func(b jsonBranch) bool { return b.admits(members) }
	first := slices.IndexFunc(bs, admits)
	if first < 0 {
		return 0, errors.New("the members of the record fit no branch of its schema")
	}
	later := bs[first+1:]
	if second := slices.IndexFunc(later, admits); second >= 0 {
		return 0, fmt.Errorf(`the record fits both %s and %s; `+
			`give each type a property with a "const", or a subject of its own`,
			printable.Excerpt(bs[first].title), printable.Excerpt(later[second].title))
	}
	return first, nil
}

// require returns an error unless a reader would choose the branch own for a document.
func (bs jsonBranches) require(own int, document []byte) error {
	chosen, err := bs.choose(document)
	if err == nil && chosen != own {
		err = fmt.Errorf("its members are those of %s", printable.Excerpt(bs[chosen].title))
	}
	if err != nil {
		return fmt.Errorf("encode json: record %s: %w", printable.Excerpt(bs[own].title), err)
	}
	return nil
}

// admits checks the keywords by which schemas usually tell the types of objects apart.
func (b jsonBranch) admits(members map[string]any) bool {
	required, _ := b.node["required"].([]any)
	for _, name := range required {
		if _, ok := members[fmt.Sprint(name)]; !ok {
			return false
		}
	}
	properties, _ := b.node["properties"].(jsonSchema)
	closed := b.node["additionalProperties"] == any(false) && b.node["patternProperties"] == nil
	for name, value := range members {
		if closed && properties[name] == nil {
			return false
		}
		property, _ := properties[name].(jsonSchema)
		allowed, _ := property["enum"].([]any)
		if constant, ok := property["const"]; ok {
			allowed = []any{constant}
		}
		if allowed != nil && !slices.ContainsFunc(allowed, func(v any) bool { return reflect.DeepEqual(v, value) }) {
			return false
		}
	}
	return true
}
