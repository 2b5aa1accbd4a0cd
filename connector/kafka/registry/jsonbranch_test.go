//go:build long

package registry

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestJSONOneOfWithTheSchemasOfOtherProducers(t *testing.T) {
	type (
		OrderPaid struct {
			Order string `json:"order"`
			Cents int64  `json:"cents"`
		}
		event struct{ Paid *OrderPaid }
	)
	const (
		paid = `"type":"object","additionalProperties":false,"required":["cents"],
			"properties":{"order":{"oneOf":[{"type":"null","title":"Not included"},{"type":"string"}]},
			"cents":{"type":"integer"}}`
		ofGo    = `{"$ref":"#/$defs/OrderPaid","$defs":{"OrderPaid":{` + paid + `}}}`
		shipped = `{"title":"OrderShipped","required":["carrier"]}`
	)
	for name, c := range map[string]struct{ schema, imported string }{
		"Java":              {`{"title":"Order Paid",` + paid + `}`, `{}`},
		"Go":                {ofGo, `{}`},
		"a reference to Go": {`{"oneOf":[{"$ref":"events.json"},` + shipped + `]}`, ofGo},
		"a fragment": {
			`{"oneOf":[{"$ref":"events.json#/definitions/a"},` + shipped + `]}`,
			`{"definitions":{"a":{"title":"OrderPaid",` + paid + `}}}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			s.seedReferences(sr.TypeJSON, c.schema, map[string]string{"events.json": c.imported})
			events, err := JSONOneOf[event](s.client(), SkipUnknownTypes(), UseID(9))
			expect.NoError(t, err)
			want := append(prefix(9), `{"order":"o-17","cents":100}`...)
			got, err := events.Decode(want)
			if err != nil || *got.Paid != (OrderPaid{"o-17", 100}) {
				t.Fatalf("got %+v, %v", got, err)
			}
			if written, err := events.Append(nil, got); err != nil || !slices.Equal(written, want) {
				t.Errorf("written as %q, %v", written, err)
			}
		})
	}
}

func TestNamesOfJSONBranches(t *testing.T) {
	imports := payload.Imports{
		{Name: "a/Paid.schema.json", Text: `{}`},
		{Name: "odd#name", Text: `{"title":"Odd"}`},
		{Name: "all.json", Text: `{"oneOf":[{"$ref":"#/$defs/A"},{"$ref":"all.json#/$defs/B"},{"$ref":"all.json"}],
			"$defs":{"A":{},"B":{"title":"b"},"C D":{}}}`},
	}
	for schema, want := range map[string]string{
		`{"oneOf":[{"$ref":"a/Paid.schema.json"},{"$ref":"odd#name"},{"type":"null"}]}`:                 "Paid,Odd",
		`{"anyOf":[{"$ref":"all.json#/$defs/A","title":"a"},{"$ref":"all.json#/$defs/B","title":"c"}]}`: "a,b",
		`{"title":"Own","oneOf":[{"type":"null"},{"$ref":"all.json#/$defs/A"}]}`:                        "Own",
		`{"title":"Own","oneOf":[{"$ref":"all.json#/$defs/A"},{"$ref":"odd#name"}]}`:                    "A,Odd",
		`{"oneOf":[{"title":"A"},{"oneOf":[{"title":"B"},{"$ref":"missing.json"}]}]}`:                   "A,",
		`{"oneOf":[{"title":"A"},{"additionalProperties":false,"anyOf":[{"title":"B"}]}]}`:              "A,",
		`{"$ref":"all.json#"}`:                 "A,b",
		`{"$ref":"all.json#/$defs/C%20D"}`:     "C D",
		`{"title":"Own","$ref":"odd#name"}`:    "Own",
		`{"$ref":"#"}`:                         "",
		`{"$ref":"missing.json"}`:              "",
		`{"oneOf":[{"$ref":"missing.json#"}]}`: `error: no reference with the name "missing.json"`,
		`{"oneOf":[{"$ref":"all.json#/E"}]}`:   "error: not the path of a schema",
	} {
		branches, err := parseJSONBranches(schema, imports, matchURI)
		if text, ok := strings.CutPrefix(want, "error: "); ok {
			expect.Error(t, err, text)
			continue
		}
		var titles []string
		for _, b := range branches {
			titles = append(titles, b.title)
		}
		if got := strings.Join(titles, ","); got != want || err != nil {
			t.Errorf("%s has the types %q, %v, want %q", schema, got, err, want)
		}
	}
}

func TestATitleWithSpacesPrefersItsOwnField(t *testing.T) {
	o, err := payload.NewOneOf(reflect.TypeFor[struct {
		Plain  *Deposited `record:"OrderPaid"`
		Spaced *Deposited `record:"Order Paid"`
	}](), nil)
	expect.NoError(t, err)
	branches := jsonBranches{{title: "OrderPaid"}, {title: "Order Paid"}}
	for i, c := range o.Cases {
		if branches[i].caseIn(o) != c || branches.indexOf(o, c) != i {
			t.Errorf("the title %q does not belong to field %s", branches[i].title, c.Field.Name)
		}
	}
}
