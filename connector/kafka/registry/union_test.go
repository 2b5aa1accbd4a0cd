//go:build long

package registry

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestUnionKeepsTheTypeAndTheFieldsOfAValue(t *testing.T) {
	type (
		fields = map[string]any
		// Closed has a field that the record of its name lacks.
		Closed   Withdrawn
		optional struct {
			Last Withdrawn
			Note string `avro:",omitzero"`
		}
		merged struct {
			Key string
			N   *int64
		}
		envelope struct {
			Last   *Withdrawn
			All    []any
			ByName map[string]Withdrawn
			Next   *envelope
			At     codec.UnixSeconds
			Stamp  codec.Timestamp
			Note   string `avro:",omitzero"`
		}
	)
	const (
		withdrawal = "\x02k\x0e"
		unequal    = "[" + closedSchema + "," + withdrawnSchema + "]"
		millis     = `{"type":"long","logicalType":"timestamp-millis"}`
		nested     = `{"type":"record","name":"Envelope","namespace":"bank","fields":[
			{"name":"Last","type":["null",` + depositedSchema + "," + withdrawnSchema + `]},
			{"name":"All","type":["null",{"type":"array","items":["Deposited","Withdrawn",` + millis + `,"string"]}]},
			{"name":"ByName","type":{"type":"map","values":["bank.Deposited","Withdrawn"]}},
			{"name":"Next","type":["null","Envelope"]},
			{"name":"At","type":` + millis + `},{"name":"Stamp","type":` + millis + `},
			{"name":"Note","type":"string","default":"-"}]}`
	)
	w, stamp := Withdrawn{"k", 7}, codec.Timestamp{Time: time.UnixMilli(1).UTC()}
	cycle := &envelope{}
	cycle.Next = cycle
	r := newServer(t).client()
	for i, test := range []struct {
		schema                 string
		value                  any
		want, warning, refusal string
	}{
		{schema: accountSchema, value: w, want: "\x04" + withdrawal},
		{schema: accountSchema, value: &Deposited{"k", 7}, want: "\x02" + withdrawal},
		{schema: accountSchema, value: fields{"bank.Withdrawn": fields{"Key": "k", "N": 7}}, want: "\x04" + withdrawal},
		{schema: accountSchema, value: fields{"Key": "k", "N": 7}, want: "\x02" + withdrawal, warning: "registry.AvroOneOf"},
		{schema: unequal, value: fields{"Key": "k", "N": 7}, want: "\x02" + withdrawal},
		{schema: unequal, value: fields{"Key": "k"}, want: "\x00\x02k"},
		{schema: unequal, value: merged{"k", &w.N}, want: "\x02" + withdrawal},
		{schema: unequal, value: merged{Key: "k"}, want: "\x00\x02k"},
		{schema: unequal, value: fields{"Key": "k", "Other": 1}, want: "\x00\x02k", warning: "lacks fields"},
		{schema: unequal, value: fields{"Key": "k", "N": "seven"}, refusal: "as bank.Withdrawn"},
		{schema: strings.Replace(unequal, "long", "int", 1), value: Withdrawn{"k", 1 << 40}, refusal: "as bank.Withdrawn"},
		{
			schema: strings.Replace(unequal, "long", "float", 1), value: Withdrawn{"k", 1<<24 + 1},
			want: "\x02\x02k\x00\x00\x80\x4b", warning: "column=bank.Withdrawn.N",
		},
		{
			schema: nested,
			value: &envelope{
				All: []any{w, "s", stamp.Time}, ByName: map[string]Withdrawn{"a": w}, At: 1, Stamp: stamp, Note: "n",
				Next: &envelope{Last: &w, Stamp: stamp},
			},
			want: "\x00" + "\x02\x06\x02" + withdrawal + "\x06\x02s" + "\x04\x02" + "\x00" +
				"\x02\x02a\x02" + withdrawal + "\x00" + "\x02\x04" + withdrawal + "\x00\x00\x00\x00\x02\x02-" + "\xd0\x0f\x02\x02n",
		},
		{
			schema: "[" + withdrawnSchema + "," + closedSchema + "]", value: Closed(w),
			want: "\x00" + withdrawal, warning: "other=bank.Closed",
		},
		{
			schema: "[" + strings.Replace(withdrawnSchema, "long", "boolean", 1) + "," + depositedSchema + "]", value: w,
			want: "\x02" + withdrawal, warning: "other=bank.Withdrawn",
		},
		{
			schema: `{"type":"record","name":"E","fields":[{"name":"Last","type":` + unequal + `},
				{"name":"Note","type":["null","string","long"]}]}`,
			value: optional{Last: w}, want: "\x02" + withdrawal + "\x00",
		},
		{schema: nested, value: cycle, refusal: "refers to itself"},
	} {
		c, log := withLog(t, newAvro[any](t, r, Subject(fmt.Sprint(i)), Schema(test.schema)))
		for range 2 {
			got, err := c.Append(nil, test.value)
			if test.refusal != "" {
				expect.Error(t, err, test.refusal)
			} else if err != nil || string(got[headerSize:]) != test.want {
				t.Errorf("case %d: got %q, %v, want %q", i, got, err, test.want)
			}
		}
		if got := log.String(); !strings.Contains(got, test.warning) || strings.Count(got, "\n") != min(1, len(test.warning)) {
			t.Errorf("case %d: the log is %q", i, got)
		}
	}
}

func TestOneOfRenamesARecursiveType(t *testing.T) {
	type Node struct{ Children []Node }
	type event struct {
		Tree *Node `record:"b.Tree"`
	}
	c, err := AvroOneOf[event](newServer(t).client(), RecordNameStrategy())
	expect.NoError(t, err)
	encoded, err := c.Append(nil, event{&Node{Children: make([]Node, 2)}})
	expect.NoError(t, err)
	if got, err := c.Decode(encoded); err != nil || len(got.Tree.Children) != 2 {
		t.Errorf("got %+v, %v", got.Tree, err)
	}
}
