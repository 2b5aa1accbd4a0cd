//go:build long

package registry

import (
	"errors"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// The events of an account. Two of them differ only in their names.
type (
	Deposited struct {
		Key string
		N   int64
	}
	Withdrawn Deposited
	closure   struct{ Key string }

	accountEvent struct {
		Deposited *Deposited `record:"bank.Deposited"`
		Withdrawn *Withdrawn
		Closed    *closure `record:"bank.Closed"`
	}
)

const (
	keyAndN         = `"fields":[{"name":"Key","type":"string"},{"name":"N","type":"long"}]}`
	closedSchema    = `{"type":"record","name":"bank.Closed","fields":[{"name":"Key","type":"string"}]}`
	depositedSchema = `{"type":"record","name":"bank.Deposited",` + keyAndN
	withdrawnSchema = `{"type":"record","name":"bank.Withdrawn",` + keyAndN
	frozenSchema    = `{"type":"record","name":"bank.Frozen",` + keyAndN
	accountSchema   = "[" + closedSchema + "," + depositedSchema + "," + withdrawnSchema + "]"
)

func accountEvents() []accountEvent {
	return []accountEvent{{Deposited: &Deposited{"k", 100}}, {Withdrawn: &Withdrawn{"k", 7}}, {Closed: &closure{"k"}}}
}

type newEventCodec = func(*Registry, ...Option) (codec.Codec[accountEvent], error)

// roundTripEvents writes one event of each type, reads them with another codec, and returns the records.
func (s *server) roundTripEvents(newCodec newEventCodec, opts ...Option) (records [][]byte) {
	s.Helper()
	writer, err := newCodec(s.client(), opts...)
	expect.NoError(s.T, err)
	reader, err := newCodec(s.client())
	expect.NoError(s.T, err)
	for _, want := range accountEvents() {
		src, err := writer.Append([]byte("x"), want)
		expect.NoError(s.T, err)
		if got, err := reader.Decode(src[1:]); err != nil || !reflect.DeepEqual(got, want) {
			s.Errorf("%q gives %+v, %v, want %+v", src, got, err, want)
		}
		records = append(records, src[1:])
	}
	return records
}

func TestOneOfWithEachStrategy(t *testing.T) {
	for _, newCodec := range []newEventCodec{AvroOneOf[accountEvent], JSONOneOf[accountEvent]} {
		s := newServer(t)
		s.roundTripEvents(newCodec, Subject("a-value"))
		s.roundTripEvents(newCodec, RecordNameStrategy())
		s.roundTripEvents(newCodec, RecordNameStrategy(), UseLatest())
		s.roundTripEvents(newCodec, TopicRecordNameStrategy("a"))
		s.roundTripEvents(newCodec, TopicRecordNameStrategy("a"), LookUp())
		for _, subject := range []string{"a-value", "bank.Deposited", "Withdrawn", "a-bank.Closed"} {
			if !s.SubjectExists(subject) {
				t.Errorf("the subject %s is missing", subject)
			}
		}
	}
}

// seedReferences registers the schemas by their names, and a schema that refers to them as schema 9 of a-value.
func (s *server) seedReferences(kind sr.SchemaType, text string, schemas map[string]string) {
	whole := sr.Schema{Schema: text, Type: kind}
	for name, schema := range schemas {
		whole.References = append(whole.References, sr.SchemaReference{Name: name, Subject: name, Version: 1})
		s.SeedSchema(name, 1, len(whole.References), sr.Schema{Schema: schema, Type: kind})
	}
	s.SeedSchema("a-value", 1, 9, whole)
}

func TestAvroOneOfWithAGivenUnion(t *testing.T) {
	s := newServer(t)
	s.seedReferences(sr.TypeAvro, `["bank.Closed","bank.Deposited","bank.Withdrawn"]`,
		map[string]string{"bank.Closed": closedSchema, "bank.Deposited": depositedSchema, "bank.Withdrawn": withdrawnSchema})
	for _, option := range []Option{UseLatest(), UseID(9), Schema(accountSchema)} {
		got := s.roundTripEvents(AvroOneOf[accountEvent], Subject("a-value"), option)[1]
		if string(got[headerSize:]) != "\x04\x02k\x0e" {
			t.Errorf("the withdrawal is written as %q", got)
		}
	}
}

func TestAvroOneOfInfersTypesThatShareARecord(t *testing.T) {
	type (
		opened struct {
			First Deposited
			At    codec.UnixMillis
		}
		pinged struct{}
		event  struct {
			Opened    *opened    `record:"bank.Opened"`
			Deposited *Deposited `record:"bank.Deposited"`
			Pinged    *pinged
		}
	)
	for _, option := range []Option{Subject("a-value"), RecordNameStrategy()} {
		c, err := AvroOneOf[event](newServer(t).client(), option)
		expect.NoError(t, err)
		for _, want := range []event{{Opened: &opened{Deposited{"k", 1}, 5}}, {Deposited: &Deposited{"k", 2}}, {Pinged: &pinged{}}} {
			src, err := c.Append(nil, want)
			expect.NoError(t, err)
			if got, err := c.Decode(src); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, %v, want %+v", got, err, want)
			}
		}
	}
}

const accountComposition = `{"oneOf":[{"$ref":"deposit.json"},{"$ref":"#/$defs/w"},
	{"title":"bank.Closed","properties":{"Key":{}},"additionalProperties":false}],
	"$defs":{"w":{"title":"Withdrawn","required":["N"],"properties":{"Key":{},"N":{"enum":[7,8]}}}}}`

func TestJSONOneOfWithAComposition(t *testing.T) {
	s := newServer(t)
	s.seedReferences(sr.TypeJSON, accountComposition, map[string]string{
		"deposit.json": `{"title":"bank.Deposited","required":["N"],"properties":{"Key":{"const":"k"},"N":{"enum":[8,100]}}}`,
	})
	s.roundTripEvents(JSONOneOf[accountEvent], UseID(9))
	c, err := JSONOneOf[accountEvent](s.client(), UseID(9))
	expect.NoError(t, err)
	for n, want := range map[int64]string{8: "fits both", 9: "fit no branch", 100: "are those of"} {
		_, err = c.Append(nil, accountEvent{Withdrawn: &Withdrawn{"k", n}})
		expect.Error(t, err, want)
	}
	_, err = c.Decode(append(prefix(9), `{"N":8}`...))
	expect.Error(t, err, "fits both", "bank.Deposited", "Withdrawn")
}

func TestOnlyUnknownTypesAreSkipped(t *testing.T) {
	s := newServer(t)
	s.SeedSchema("a", 1, 1, sr.Schema{Schema: "[" + frozenSchema + "," + depositedSchema + "]"})
	s.SeedSchema("b", 1, 2, sr.Schema{Schema: `{"title":"other.Deposited"}`, Type: sr.TypeJSON})
	s.SeedSchema("c", 1, 3, sr.Schema{Schema: `{}`, Type: sr.TypeJSON})
	for _, test := range []struct {
		newCodec  newEventCodec
		id        int
		src, want string
		unknown   bool
	}{
		{AvroOneOf[accountEvent], 1, "\x00\x06key\x0e", "bank.Frozen", true},
		{AvroOneOf[accountEvent], 1, "\x02\x02k", "bank.Deposited", false},
		{AvroOneOf[accountEvent], 1, "\x02\x02k\x0e!", "too many", false},
		{AvroOneOf[accountEvent], 1, "\x04", "no branch", false},
		{AvroOneOf[accountEvent], 2, "{}", "of type JSON", false},
		{JSONOneOf[accountEvent], 2, "{}", "other.Deposited", true},
		{JSONOneOf[accountEvent], 3, "{}", `no "title"`, false},
	} {
		for _, opts := range [][]Option{nil, {SkipUnknownTypes()}} {
			c, err := test.newCodec(s.client(), opts...)
			expect.NoError(t, err)
			_, err = c.Decode(append(prefix(test.id), test.src...))
			expect.Error(t, err, test.want)
			wantKind(t, err, false, false)
			if errors.Is(err, badrecord.ErrSkippedType) != (test.unknown && opts != nil) {
				t.Errorf("with %d options: %v", len(opts), err)
			}
		}
	}
	if n := s.count("GET /schemas/ids/107701625"); n != 0 { // The first record looks like this id.
		t.Errorf("%d requests for the data of a valid record", n)
	}
}

func TestMistakesWithSeveralTypes(t *testing.T) {
	r := newServer(t).client()
	for want, opts := range map[string][]Option{
		"pass only one":                   {Subject("a"), RecordNameStrategy()},
		"is empty":                        {TopicRecordNameStrategy("")},
		"codec of one type":               {RecordName("a")},
		"0 records with the name Withdra": {Schema(depositedSchema)},
	} {
		_, err := AvroOneOf[accountEvent](r, opts...)
		expect.Error(t, err, want)
	}
	for want, v := range map[string]any{"declare a struct": 0, "exported pointer": order{}, "both take": struct{ A, B *order }{}} {
		_, err := payload.NewOneOf(reflect.TypeOf(v), nil)
		expect.Error(t, err, want)
	}
	_, err := Avro[order](r, SkipUnknownTypes())
	expect.Error(t, err, "registry.AvroOneOf")
	c, err := AvroOneOf[accountEvent](r, Subject("a"))
	expect.NoError(t, err)
	for _, v := range []accountEvent{{}, {Deposited: &Deposited{}, Closed: &closure{}}} {
		_, err = c.Append(nil, v)
		expect.Error(t, err, "set exactly one")
	}
}

func TestRecordName(t *testing.T) {
	s := newServer(t)
	asJSON, err := JSON[Deposited](s.client(), RecordName("bank.Paid"), TopicRecordNameStrategy("json"))
	expect.NoError(t, err)
	asAvro := newAvro[Deposited](t, s.client(), RecordName("bank.Paid"), RecordNameStrategy())
	for _, c := range []codec.Codec[Deposited]{asAvro, asJSON} {
		_, err := c.Append(nil, Deposited{})
		expect.NoError(t, err)
	}
	for subject, want := range map[string]string{"bank.Paid": `"namespace":"bank"`, "json-bank.Paid": `"title":"bank.Paid"`} {
		if got, _ := s.GetSchema(subject, 1); !strings.Contains(got.Schema.Schema, want) {
			t.Errorf("subject %s has the schema %q", subject, got.Schema.Schema)
		}
	}
	inUnion := newAvro[Deposited](t, s.client(), Subject("a"), Schema(accountSchema), RecordName("Withdrawn"))
	got, err := inUnion.Append(nil, Deposited{"k", 7})
	if err != nil || string(got[headerSize:]) != "\x04\x02k\x0e" {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestRefusalOfAnInferredSchemaNamesTheTag(t *testing.T) {
	s := newServer(t)
	s.answer(http.StatusConflict)
	_, err := newAvro[order](t, s.client(), Subject("a")).Append(nil, order{})
	expect.Error(t, err, "default=", "registry.RecordName")
	wantKind(t, err, true, true)
}

func FuzzSeveralTypes(f *testing.F) {
	o, err := payload.NewOneOf(reflect.TypeFor[accountEvent](), nil)
	expect.NoError(f, err)
	f.Add(accountSchema, []byte("\x04\x02k\x0e"))
	f.Add(accountComposition, []byte(`{"N":7}`))
	f.Add(`{"$ref":"#/$defs/a","$defs":{"a":{"oneOf":[{"$ref":"#"},{"$ref":"deposit.json#"}]}}}`, []byte(`{}`))
	f.Fuzz(func(t *testing.T, schema string, src []byte) {
		var decoders []caseDecoder
		beginsAsMessage(src)
		if s, err := avroread.Parse(schema); err == nil {
			s.Validator()(src)
			decoders = append(decoders, avroCaseDecoder(o, s))
		}
		imports := payload.Imports{{Name: "deposit.json", Text: `{"required":["a"]}`}}
		if branches, err := parseJSONBranches(schema, imports, matchURI); err == nil {
			decoders = append(decoders, branches.decoder(o))
		}
		for _, decode := range decoders {
			if c, target, err := decode(src); err == nil && target.IsNil() {
				t.Errorf("field %s stays nil", c.Field.Name)
			}
		}
	})
}
