package file

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type timedLine struct {
	At     time.Time
	Text   string
	Hidden time.Time
	Tagged string `json:"Hidden"`
	Own    ownJSON
	List   []*time.Time
	Nested map[string]timedLine
}

type ownJSON struct {
	At  time.Time
	raw string
}

func (o *ownJSON) UnmarshalJSON(src []byte) error {
	o.raw = string(src)
	return nil
}

// TIME stands for the times, and TEXT for the strings that must not change.
const timedTemplate = ` {"at": "TIME","Text":"TEXT","Hidden":"TEXT","Own":{"At":"TEXT"},"other":["TEXT"],"List":[null,"TIME"],"Nested":{"TEXT":{"At":"TIME"}}}` + "\n"

func timedText(at, text string) string {
	return strings.NewReplacer("TIME", at, "TEXT", text).Replace(timedTemplate)
}

func TestJSONLinesReadTheTimesOfCSV(t *testing.T) {
	var content, standard string
	for text, rfc := range map[string]string{
		"2026-03-04 10:00:00Z":             "2026-03-04T10:00:00Z",
		"2026-03-04 10:00:00.123456789+02": "2026-03-04T10:00:00.123456789+02:00",
		"1900-03-04 10:00:00+00:19:32":     "1900-03-04T09:40:28Z",
		`2026\/03\/04 10:00 UTC`:           "2026-03-04T10:00:00Z",
		"2026-03-04T10:00:00":              "2026-03-04T10:00:00Z",
		"2026-03-04":                       "2026-03-04T00:00:00Z",
	} {
		content += strings.Repeat(timedText(text, text), 2) + timedText(rfc, text)
		standard += strings.Repeat(timedText(rfc, text), 3)
	}
	for _, format := range []Format[timedLine]{JSONLines[timedLine](), LinesOf(codec.JSON[timedLine]())} {
		if got, wanted := read(t, source(format, content)), read(t, source(format, standard)); len(got) != 18 || !reflect.DeepEqual(got, wanted) {
			t.Errorf("got %v, want %v", got, wanted)
		}
	}
	for text, count := range map[string]int{content: 1, timedText("2026-03-04 10:00:00Z", "2026-03-04"): 0} {
		if log := warningsOf(t, source(JSONLines[timedLine](), text)); strings.Count(log, "JSON timestamps without an offset") != count {
			t.Errorf("want %d warnings, logged %s", count, log)
		}
	}
}

func TestJSONLinesWithBadTimes(t *testing.T) {
	const start = `{"List":["2026-03-04 10:00:00Z"],`
	for rest, cause := range map[string]string{
		`"At":"03/04/2026"}`: "order of day and month", `"At":"2026-03-04 10:00:00 CET"}`: "CET", `"At":""}`: `member "At"`,
		`"At":1}`: "codec.UnixSeconds", `"Text":1}`: "Text", `"At":`: "unexpected end",
	} {
		var bad []Undecodable
		got := read(t, source(JSONLines[timedLine](), start+rest+"\n"+start+`"At":null}`+"\n"+start+rest, OnUndecodable(func(u Undecodable) error {
			bad = append(bad, u)
			return nil
		})))
		want(t, []int{len(got), len(bad)}, 1, 2)
		for _, u := range bad {
			expect.Error(t, u.Err, cause)
			want(t, []string{string(u.Raw)}, start+rest)
		}
	}
}

func FuzzJSONTimes(f *testing.F) {
	f.Add([]byte(timedText("2026-03-04 10:00:00Z", "")))
	f.Add([]byte(timedText("2026-03-04T10:00:00+00:00", "2026-03-04")))
	f.Fuzz(func(t *testing.T, line []byte) {
		out, changed := newJSONTimes(reflect.TypeFor[timedLine](), func(string) {}).rewrite(line)
		if json.Valid(out) != json.Valid(line) || changed && json.Unmarshal(line, new(timedLine)) == nil {
			t.Errorf("%q is rewritten as %q", line, out)
		}
	})
}
