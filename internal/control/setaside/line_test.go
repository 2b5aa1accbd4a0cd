package setaside

import (
	"encoding/json"
	"errors"
	"io"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/testutil/golden"
)

type panicking struct{ N int }

func (panicking) MarshalJSON() ([]byte, error) { panic("no JSON") }

type ring struct{ Next *ring }

func (r *ring) MarshalJSON() ([]byte, error) { return json.Marshal(r.Next) }

func TestLineKeepsAllContent(t *testing.T) {
	cycle := &ring{}
	cycle.Next = cycle
	for want, r := range map[string]stage.BadRecord{
		`"record":{"A":"<\n"},"partner":2`:                {Value: &struct{ A string }{"<\n"}, Partner: new(2)},
		`"record":null`:                                   {Value: new(*int)},
		`"record_dump":"NaN","partner_dump":"+Inf"`:       {Value: new(math.NaN()), Partner: new(math.Inf(1))},
		`"record":{"A":1},"record_dump":"{A:1 b:2}"`:      {Value: &struct{ A, b int }{1, 2}},
		`"record":"\ufffd","record_dump":"\"\\xff\""`:     {Value: new("\xff")},
		`"record":[{}],"record_dump":"[error(\"EOF\")]"`:  {Value: &[]error{io.EOF}},
		`"record_dump":"bytes(\"\\\"\\xff\\\"\")"`:        {Value: new(json.RawMessage("\"\xff\""))},
		`"record_dump":"{N:7}"`:                           {Value: &panicking{7}},
		`"record_dump":"#1=&{Next:#1}"`:                   {Value: &cycle},
		`"record":{"seconds":5},"record_protobuf":"CAU="`: {Value: new(&durationpb.Duration{Seconds: 5})},
		`"data":""`:                              {Data: []byte{}},
		`"key":"\"\\xff\"","data_base64":"/w=="`: {Data: []byte{0xff}, Key: "\xff"},
		`"event_time":"1970-01-01T00:00:01.500Z","split":"s","position":"p","data":"{"`: {Data: []byte("{"), EventTime: 1500, Split: "s", Position: "p"},
	} {
		r.Operator, r.Err = "parse", errors.New("bad")
		if r.EventTime == 0 {
			r.EventTime = connector.NoTimestamp
		}
		want = `{"version":1,"job":"j","operator":"parse","error":"bad",` + want + "}"
		// Since Go 1.27, encoding/json does not escape the replacement of an invalid byte.
		if got, err := encodeLine("j", r); strings.ReplaceAll(got, "\ufffd", `\ufffd`) != want || err != nil {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

// Programs of users read these lines, so the encoder must keep writing them.
func TestGoldenLines(t *testing.T) {
	var lines strings.Builder
	for _, r := range []stage.BadRecord{
		{Value: &struct{ A, b int }{1, 2}, Partner: &struct{ A, b int }{3, 4}, Key: "k", EventTime: 1500},
		{Value: new(&durationpb.Duration{Seconds: 5}), Partner: new(&durationpb.Duration{Seconds: 6}), EventTime: connector.NoTimestamp},
		{Data: []byte("{"), Split: "s", Position: "p", EventTime: connector.NoTimestamp},
		{Data: []byte{0xff}, EventTime: connector.NoTimestamp},
	} {
		r.Operator, r.Err = "parse", errors.New("bad")
		line, err := encodeLine("j", r)
		if err != nil {
			t.Fatal(err)
		}
		lines.WriteString(line + "\n")
	}
	if stored := golden.File(t, "testdata/lines-1.jsonl", []byte(lines.String())); lines.String() != string(stored) {
		t.Errorf("got\n%swant\n%s", &lines, stored)
	}
}
