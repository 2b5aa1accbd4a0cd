//go:build long

package registry

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const (
	paidJSONSchema    = `{"title":"OrderPaid","required":["cents"],"properties":{"cents":{"type":"integer"}}}`
	shippedJSONSchema = `{"title":"OrderShipped","required":["carrier"]}`
)

type paidCents struct {
	Cents int64 `json:"cents"`
}

// readAndWritePayment reads a record with a schema that refers to paidJSONSchema, and writes it again.
func readAndWritePayment[T any](t *testing.T, schema, referenceName string) {
	t.Helper()
	s := newServer(t)
	s.SeedSchema("paid", 1, 1, sr.Schema{Schema: paidJSONSchema, Type: sr.TypeJSON})
	references := []sr.SchemaReference{{Name: referenceName, Subject: "paid", Version: 1}}
	s.SeedSchema("a-value", 1, 9, sr.Schema{Schema: schema, Type: sr.TypeJSON, References: references})
	events, err := JSONOneOf[T](s.client(), SkipUnknownTypes(), UseID(9))
	expect.NoError(t, err)
	record := append(prefix(9), `{"cents":100}`...)
	event, err := events.Decode(record)
	expect.NoError(t, err)
	if written, err := events.Append(nil, event); err != nil || !slices.Equal(written, record) {
		t.Errorf("written as %q, %v", written, err)
	}
}

func TestJSONReferenceIsARelativeURI(t *testing.T) {
	type event struct {
		Paid *paidCents `record:"OrderPaid"`
	}
	for test, c := range map[string]struct{ ref, name string }{
		"the same text": {"paid.json", "paid.json"},
		"dot":           {"./paid.json", "paid.json"},
		"absolute name": {"paid.json", "https://shop.test/events/paid.json"},
		"absolute ref":  {"https://shop.test/events/paid.json", "paid.json"},
	} {
		t.Run(test, func(t *testing.T) {
			schema := `{"$id":"https://shop.test/events/all.json",
				"oneOf":[{"$ref":"` + c.ref + `"},` + shippedJSONSchema + `]}`
			readAndWritePayment[event](t, schema, c.name)
		})
	}
}

// A program of an earlier release knows the type by the name of its definition, and not by the title behind it.
func TestJSONTypeKeepsTheNameOfItsDefinition(t *testing.T) {
	type (
		byDefinition struct {
			Paid *paidCents `record:"Payment"`
		}
		byTitle struct {
			Paid *paidCents `record:"OrderPaid"`
		}
	)
	const definitions = `"$defs":{"Payment":{"$ref":"./paid.json"}}`
	for _, schema := range []string{
		`{"$ref":"#/$defs/Payment",` + definitions + `}`,
		`{"oneOf":[{"$ref":"#/$defs/Payment"},` + shippedJSONSchema + `],` + definitions + `}`,
	} {
		readAndWritePayment[byDefinition](t, schema, "paid.json")
		readAndWritePayment[byTitle](t, schema, "paid.json")
	}
}

func TestTargetsOfJSONReferences(t *testing.T) {
	imports := payload.Imports{
		{Name: "a.json", Text: `{"title":"A"}`},
		{Name: "./a.json", Text: `{"title":"DottedA"}`},
		{Name: "b c.json", Text: `{"title":"BC"}`},
		{Name: "100%", Text: `{"title":"NoURI"}`},
		{Name: "sub/a.json", Text: `{"title":"SubA"}`},
		{Name: "sub/all.json", Text: `{"oneOf":[{"$ref":"./a.json#"},{"$ref":"../sub/a.json"},{"$ref":"../b%20c.json"}]}`},
		{Name: "far.json", Text: `{"$id":"https://far.test/x/far.json","oneOf":[{"$ref":"./b c.json"}]}`},
		{Name: "loop.json", Text: `{"oneOf":[{"$ref":"./loop.json"},{"title":"Loop"}]}`},
		{Name: "https://shop.test/d.json", Text: `{"$defs":{"D":{}}}`},
	}
	const missing = "error: it has no reference with the name"
	for _, c := range []struct{ id, ref, want string }{
		{``, "a.json", "A"},
		{``, "./a.json", "DottedA"}, // The same text comes first.
		{``, "100%", "NoURI"},
		{``, "b%20c.json", "BC"},
		{``, "./sub/all.json", "DottedA,SubA,BC"},
		{``, "far.json", "BC"},
		{``, "./loop.json", "Loop"},
		{``, "d.json", missing},
		{``, "./100%", missing},
		{`"$id":"https://shop.test/all.json#",`, "d.json#/$defs/D", "D"},
		{`"id":"https://shop.test/all.json",`, "/d.json#/$defs/D", "D"},
		{`"$id":"https://shop.test/all.json",`, "all.json#/$defs/Own", "Own"},
		{`"$id":"https://shop.test/all.json",`, "https://other.test/a.json", missing},
		{`"$id":"https://shop.test/v2/all.json",`, "d.json", missing},
		{`"$id":"urn:shop:all",`, "./b c.json", "BC"},
		{`"$id":"%",`, "./b c.json", "BC"},
		{`"$id":{},`, "./b c.json", "BC"},
	} {
		schema := `{` + c.id + `"oneOf":[{"$ref":"` + c.ref + `"}],"$defs":{"Own":{}}}`
		branches, err := parseJSONBranches(schema, imports, matchURI)
		if text, ok := strings.CutPrefix(c.want, "error: "); ok {
			expect.Error(t, err, text)
			continue
		}
		var titles []string
		for _, b := range branches {
			titles = append(titles, b.title)
		}
		if got := strings.Join(titles, ","); got != c.want || err != nil {
			t.Errorf("%s has the types %q, %v, want %q", schema, got, err, c.want)
		}
	}
}
