//go:build long

package file

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestJSONLineThatLeavesAFieldZeroIsUndecodable(t *testing.T) {
	type order struct{ UserID string }
	good := strings.Repeat(`{"userId":"a","extra":1}`+"\n", 500)
	oneByOne := LinesOf[order](struct{ codec.Codec[order] }{codec.JSON[order]()})
	for member, line := range map[string]string{"user_id": `{"user_id":"a"}`, "payload": `{"payload":{"UserID":"a"}}`, "total": `{"total":5}`} {
		for _, format := range []Format[order]{JSONLines[order](), oneByOne} {
			expect.Error(t, fails(t, source(format, good+line)), "(line 501)", `json:"`+member+`"`)
			if got := read(t, source(format, good+line+"\n"+good, SkipUndecodable())); len(got) != 1000 || slices.Contains(got, order{}) {
				t.Errorf("%s: read %d records", line, len(got))
			}
		}
	}
	const zeros = `{"id":1,"userid":""}` + "\n{}\nnull\n"
	if log := warningsOf(t, source(JSONLines[order](), good+zeros)); strings.Contains(log, "WARN") {
		t.Errorf("logged %s", log)
	}
	type tagged struct {
		UserID string `json:"user_id"`
	}
	want(t, read(t, source(JSONLines[tagged](), `{"user_id":"a"}`)), tagged{"a"})
}

func TestCSVNullValues(t *testing.T) {
	type reading struct {
		Name  string
		Note  *string
		Value *float64
		At    *time.Time
	}
	const content = "name,note,value,at\nNA,\\N, NA ,\\N\n\"NA\",\"NA\",\"NA\",\nna,NA,1,NA\n"
	got := read(t, source(CSV[reading](NullValues("NA", `\N`)), content))
	if !reflect.DeepEqual(got, []reading{{}, {Name: "NA", Note: new("NA")}, {Name: "na", Value: new(1.0)}}) {
		t.Errorf("got %+v", got)
	}
	expect.Error(t, fails(t, source(CSV[reading](), content)), `file.NullValues("NA")`)
	expect.Error(t, fails(t, oneValue[int]("-999", NullValues("-999"))), "pointer")
	expect.Error(t, errors.New(warningsOf(t, oneValue[*string]("NULL"))), "file.NullValues")
}

func TestCSVWithoutTheColumnOfAnEmbeddedTime(t *testing.T) {
	type visit struct {
		time.Time
		User string
	}
	for content, opts := range map[string][]CSVOption{"User\na\n": nil, "a\n": {NoHeader()}} {
		want(t, read(t, source(CSV[visit](opts...), content)), visit{User: "a"})
		expect.Error(t, errors.New(warningsOf(t, source(CSV[visit](opts...), content))), "field Time", "stays zero")
	}
}

func TestZstdWindowErrorNamesTheLimit(t *testing.T) {
	const windowOf256MiB = "\x28\xb5\x2f\xfd\x00\x90\x11\x00\x00a\n"
	expect.Error(t, fails(t, source(Lines(), windowOf256MiB)), "128 MiB")
}

// A program that embeds a type has not asked for the column with the name of that type.
func TestCSVColumnWithTheNameOfAnEmbeddedType(t *testing.T) {
	type visit struct {
		time.Time
		User string
	}
	for _, content := range []string{"user,time\na,10:15\n", "user,time\na,\n", "user,time,TIME\na,1,2\n", "time,user,time\n1,a,2\n", "user,caf\xe9\na,1\n"} {
		want(t, read(t, source(CSV[visit](), content)), visit{User: "a"})
		expect.Error(t, errors.New(warningsOf(t, source(CSV[visit](), content))), "field Time", "stays zero")
	}
	filled := visit{time.Date(2026, 3, 4, 10, 15, 0, 0, time.UTC), "a"}
	want(t, read(t, source(CSV[visit](), "user,time\na,2026-03-04T10:15:00Z\nb,10:15\n")), filled, visit{User: "b"})
	want(t, read(t, source(CSV[visit](NoHeader()), "2026-03-04T10:15:00Z;a\n")), filled)
	want(t, read(t, source(CSV[visit](NoHeader()), "a;b\n")), visit{User: "a;b"})

	type named struct {
		time.Time
		TIME string `json:"clock"`
	}
	want(t, read(t, source(CSV[named](), "Time\n10:15\n")), named{TIME: "10:15"})
}
