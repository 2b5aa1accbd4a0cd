//go:build long

package file

import (
	"bytes"
	"encoding/csv"
	"errors"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type person struct {
	FullName string
	N        int `json:"count"`
}

func TestCSVDialectsAndEncodings(t *testing.T) {
	for _, content := range []string{
		"full_name,count\nAnna,12\n",
		"Full Name; COUNT \nAnna; 12\n",
		"\"FullName\"\t\"count\"\n\"Anna\"\t12.0\n",
		"FullName|count|a,b,c,d\nAnna|12|\n",
		"FullName,count,a;b;c;d\nAnna,12,;;;\n",
		"count, \"FullName\"\n12, \"Anna\"\n",
		"count, FullName\n12, Anna\n",
		"count,full_name\r\r\n12,Anna\r\r\n",
		"FullName | count\nAnna     | 12\n",
		"sep=:\r\nFullName:count\r\nAnna:12\r\n",
		"\"sep=;\"\nFullName;count\nAnna;12\n",
		"The \"big\" count,,\ncount,\n,\n\nFullName,count\n,\nAnna,12\n  \n,\n",
		"FullName,count,note\rAnna,12,\"two\nlines\"\r",
	} {
		want(t, read(t, source(CSV[person](), content)), person{"Anna", 12})
	}
	want(t, read(t, source(CSV[pair](NoHeader()), "a;b,c\nd;e,f\n")), pair{"a;b", "c"}, pair{"d;e", "f"})
	want(t, read(t, source(CSV[pair](NoHeader()), "1,\"a;\nb;\nc;\nd\"\n")), pair{"1", "a;\nb;\nc;\nd"})
	want(t, read(t, source(CSV[pair](), "A,B\n1, 2\n")), pair{"1", " 2"})
	want(t, read(t, source(CSV[pair](), "A,B\n,\n")), pair{})
	want(t, read(t, source(CSV[pair](SkipEmptyRows()), "A,B\n,\n")))

	type optional struct {
		A string `csv:"a,optional"`
	}
	want(t, read(t, source(CSV[optional](), "b;A\n1;2\n")), optional{"2"})
	type partly struct {
		Customer string
		Amount   int `csv:"amount,optional"`
	}
	want(t, read(t, source(CSV[partly](), "Customer,\n,\ncustomer,amount\nAnna,12\n")), partly{"Anna", 12})
	want(t, read(t, source(CSV[partly](), "Customer\n\ncustomer;amount\nAnna;12\n")), partly{"Anna", 12})
	want(t, read(t, source(CSV[partly](), "Customer\n\"customer\", \"amount\"\n\"Anna\", 12\n")), partly{"Anna", 12})
	want(t, read(t, source(CSV[partly](LazyQuotes()), "Customer,,\ncustomer,amount,size 5\"\nAnna,12,x\n")), partly{"Anna", 12})
	want(t, read(t, source(CSV[partly](LazyQuotes()), "Customer\ncustomer;amount;\"a \"b\" c\"\nAnna;12;x\n")), partly{"Anna", 12})
	expect.Error(t, fails(t, source(CSV[partly](), "Customer,,\ncustomer,amount,amount\nAnna,12,13\n")), "two columns")
	want(t, read(t, source(CSV[partly](), ",customer,a,b\n0,Anna,amount,amount\n")), partly{"Anna", 0})
	want(t, read(t, source(CSV[partly](), "\tcustomer\n0\tAnna\n")), partly{"Anna", 0})
	want(t, read(t, source(CSV[value[string]](), "\tV\n0\tAnna\n")), value[string]{"Anna"})
	for _, content := range []string{"Customer;;\nNr;Customer;Gr\xf6\xdfe\n", "Customer,,\nid,customer name,amount\n"} {
		var log bytes.Buffer
		start(t, source(CSV[partly](), content), 1, nil, &connectortest.Context{Ctx: t.Context(), Log: logTo(&log)}).toEnd()
		if !strings.Contains(log.String(), "looks like the header") {
			t.Errorf("%q: logged %s", content, &log)
		}
	}
	type noted struct {
		Customer string
		Note     string `csv:"note,optional"`
	}
	want(t, read(t, source(CSV[noted](), "Customer\ncustomer, note\nAnna, \"hi\"\n")), noted{"Anna", "hi"})
	var log bytes.Buffer
	lazy := source(CSV[partly](LazyQuotes()), "Customer,x\n\"Anna\",1\n\"Bob\",2\n")
	start(t, lazy, 1, nil, &connectortest.Context{Ctx: t.Context(), Log: logTo(&log)}).toEnd()
	if strings.Contains(log.String(), "stray quote") {
		t.Errorf("a clean file is warned about: %s", &log)
	}
	want(t, read(t, source(CSV[partly](), "Customer,x\na,b\ncustomer,amount\n")), partly{"a", 0}, partly{"customer", 0})
	expect.Error(t, fails(t, source(CSV[optional](), "x,y\n1,2\n")), "no field matches", "file.NoHeader")
	expect.Error(t, fails(t, source(CSV[pair](), "Title\nA;C\n")), `no column "B"`, `"A", "C"`)
	expect.Error(t, fails(t, source(CSV[pair](Comma(',')), "A;B\n")), "file.Comma")
	expect.Error(t, fails(t, source(CSV[pair](), "A,B,C\r1,2,3\n")), "mixes CR and LF")
	expect.Error(t, fails(t, source(CSV[pair](Comma('"')), "")), "file.Comma")
}

func TestCSVOpenQuoteCostsOneLine(t *testing.T) {
	for _, last := range []string{"5,6\n", "\"5\",6\n"} {
		r := start(t, source(CSV[pair](), "A,B\n\"1,2\n3,4\n"+last, SkipUndecodable()), 1, nil, nil)
		want(t, r.toEnd(), pair{"3", "4"}, pair{"5", "6"})
		if n := r.Context.Counter("recordsUndecodable"); n != 1 {
			t.Errorf("%d records counted as undecodable, want 1", n)
		}
	}
	want(t, read(t, source(CSV[pair](), "A,B\n\"x\n7,8\ny\",5\" disk\n3,4\n", SkipUndecodable())), pair{"3", "4"})
	want(t, read(t, source(CSV[pair](), "A,B\n\"x\n7,8\ny\",\"5\" disk\"\n3,4\n", SkipUndecodable())), pair{"3", "4"})
	if err := fails(t, source(CSV[pair](), "A,B\n\"1,2\n")); !errors.Is(err, csv.ErrQuote) {
		t.Error(err)
	}
	expect.Error(t, fails(t, source(CSV[pair](LazyQuotes()), "A,B\n1,\"2\n3,4\n", SkipUndecodable())), "quote is not closed")
	expect.Error(t, fails(t, source(CSV[pair](OneLinePerRecord()), "A,B\n1,\"2\n3,4\n5\"\n", SplitSize(8))), "file.OneLinePerRecord")
}

func TestCSVWarnings(t *testing.T) {
	for content, warning := range map[string]string{
		"V,W\n2026-03-01,\n": "file.TimeZone", "V,W\n\"1,2\n3\",4\n": "several lines",
	} {
		var log bytes.Buffer
		start(t, source(CSV[value[time.Time]](), content, SkipUndecodable()), 1, nil, &connectortest.Context{Ctx: t.Context(), Log: logTo(&log)}).toEnd()
		if !strings.Contains(log.String(), warning) {
			t.Errorf("%q: logged %s", content, &log)
		}
	}
}

func TestCSVIsQuietAboutGapsAndAlignedColumns(t *testing.T) {
	var log bytes.Buffer
	ctx := &connectortest.Context{Ctx: t.Context(), Log: logTo(&log)}
	start(t, source(CSV[value[time.Time]](), "V,W\n,\n"), 1, nil, ctx).toEnd()
	start(t, source(CSV[pair](), "A,B \n1,2 \n"), 1, nil, ctx).toEnd()
	if strings.Contains(log.String(), "WARN") {
		t.Errorf("logged %s", &log)
	}
}

func TestCSVWarnsOfAmbiguousInput(t *testing.T) {
	for warning, src := range map[string]*Files[pair]{
		"stray quote":           source(CSV[pair](LazyQuotes()), "A,B\n1,\"x\n2,y\n3,\"z\"\n"),
		"another separator":     source(CSV[pair](NoHeader()), "a|b,1\nc|d,2\ne|f\n"),
		"looks like the header": source(CSV[pair](), "A,B,\nid,a,b\n1,2,3\n"),
		"set file.Comma":        source(CSV[pair](NoHeader()), "Anna;1,50\nBob;2,75\n"),
	} {
		var log bytes.Buffer
		start(t, src, 1, nil, &connectortest.Context{Ctx: t.Context(), Log: logTo(&log)}).toEnd()
		if !strings.Contains(log.String(), warning) {
			t.Errorf("want %q, logged %s", warning, &log)
		}
	}
}

type value[T any] struct{ V T }

func oneValue[T any](text string, opts ...CSVOption) *Files[value[T]] {
	return source(CSV[value[T]](opts...), "V\n\""+text+"\"\n")
}

func TestCSVNumbers(t *testing.T) {
	want(t, read(t, oneValue[float64]("-1,5", DecimalComma())), value[float64]{-1.5})
	want(t, read(t, oneValue[float64]("1.234,5", DecimalComma(), Thousands('.'))), value[float64]{1234.5})
	want(t, read(t, oneValue[int]("\u22123")), value[int]{-3})
	want(t, read(t, oneValue[int]("1,234,567.00", Thousands(','))), value[int]{1234567})
	expect.Error(t, fails(t, oneValue[float64]("1,5")), "column V", `"1,5"`, "file.DecimalComma")
	expect.Error(t, fails(t, oneValue[float64]("1.234", DecimalComma())), "file.Thousands")
	expect.Error(t, fails(t, oneValue[float64]("1,5", Thousands(','))), "file.DecimalComma")
	expect.Error(t, fails(t, oneValue[int]("1.000")), "file.Thousands")
	expect.Error(t, fails(t, oneValue[int]("1.5")), "float")
	expect.Error(t, fails(t, oneValue[int]("")), "pointer")
	expect.Error(t, fails(t, oneValue[int]("1", Thousands('.'))), "decimal separator")
}

func TestCSVTimes(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	berlin, none := TimeZone(zone), TimeZone(nil)
	for _, c := range []struct {
		text   string
		option CSVOption
		want   string // the time in UTC, or the option that the error names
	}{
		{"2026-03-01 12:00:05+00:00", none, "2026-03-01T12:00:05Z"},
		{"2026-03-01 12:00:05.25-03", berlin, "2026-03-01T15:00:05.25Z"},
		{"2026-03-01 12:00:05.000000001+0530", none, "2026-03-01T06:30:05.000000001Z"},
		{"1880-03-01 12:00:00+00:53:28", none, "1880-03-01T11:06:32Z"},
		{"2026-03-01 12:00:05 UTC", berlin, "2026-03-01T12:00:05Z"},
		{"2026-03-01T12:00", none, "2026-03-01T12:00:00Z"},
		{"2026/03/01", berlin, "2026-02-28T23:00:00Z"},
		{"2026-10-25 02:30:00 CEST", berlin, "2026-10-25T00:30:00Z"},
		{"3/1/2026 12:05 AM", MonthFirst(), "2026-03-01T00:05:00Z"},
		{"3/1/26 1:05:06 pm", MonthFirst(), "2026-03-01T13:05:06Z"},
		{"01.03.2026 9:05", DayFirst(), "2026-03-01T09:05:00Z"},
		{"31/03/2026", none, "2026-03-31T00:00:00Z"},
		{"1-Mar-2026", none, "2026-03-01T00:00:00Z"},
		{"01/03/2026", none, "file.DayFirst"},
		{"26/03/31", none, "file.DayFirst"},
		{"31/03/2026", MonthFirst(), "file.DayFirst"},
		{"2026-03-01 12:00:05 CET", none, "file.TimeZone"},
		{"2026-10-25 02:30:00", berlin, "file.TimeZone"},
		{"2026-03-29 02:30:00", berlin, "file.TimeZone"},
		{"2026-02-30", none, "is not a timestamp"},
		{"46082", none, "is not a timestamp"},
	} {
		src := oneValue[time.Time](c.text, c.option)
		if !strings.HasSuffix(c.want, "Z") {
			expect.Error(t, fails(t, src), "column V", c.text, c.want)
		} else if got := read(t, src)[0].V.UTC().Format(time.RFC3339Nano); got != c.want {
			t.Errorf("%s: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestCSVMillionsOfCommas(t *testing.T) {
	commas := strings.Repeat(",", 16_000_000)
	for content, cause := range map[string]string{commas: "file.MaxColumns", "A,B\n" + commas: "16000001 fields", "A,B\n\"\"" + commas[:4_000_000]: "4000001 fields"} {
		src := source(CSV[pair](), content)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		expect.Error(t, fails(t, src), cause)
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 150<<20 {
			t.Errorf("%s: %d MB allocated", cause, n>>20)
		}
	}
}

type verbose struct{}

func (*verbose) UnmarshalText(b []byte) error { return errors.New(string(b)) }

func TestErrorsAreShort(t *testing.T) {
	long := strings.Repeat("9", 100_000)
	for _, err := range []error{
		fails(t, oneValue[int](long)), fails(t, oneValue[bool](long)), fails(t, oneValue[time.Time](long)), fails(t, oneValue[verbose](long)),
		fails(t, source(CSV[pair](), "A,"+long+strings.Repeat(",x", 1000))), fails(t, source(JSONLines[click](), `{"n":`+long+"}")),
	} {
		if n := len(err.Error()); n > 1500 {
			t.Errorf("an error of %d bytes: %.200s", n, err)
		}
	}
}

// FuzzCSVScanner compares the fields of a record with those of encoding/csv.
func FuzzCSVScanner(f *testing.F) {
	f.Add("a,\"b\"\"\r\nc\",\n", false)
	f.Add("a\"b,\"c\"d\n", true)
	f.Fuzz(func(t *testing.T, content string, lazy bool) {
		if !isPlain(content) || strings.HasPrefix(content, "\ufeff") {
			return
		}
		text, err := openText(NewPart(t.Context(), FS(files("f", content)), cut(Info{Path: "f", Size: int64(len(content))}, 0)[0], BySuffix), true)
		if err != nil {
			t.Fatal(err)
		}
		s := csvScanner{blocks: &blocks{text: text, buf: make([]byte, 2), limit: defaultMaxLine}, config: &csvConfig{lazyQuotes: lazy}, comma: []byte(",")}
		if err := s.moveTo(0); err != nil {
			t.Fatal(err)
		}
		defer s.close()
		err = s.scan(0, defaultMaxColumns)
		if text.crOnly || err == nil && s.count == 0 || err != nil && lazy {
			return
		}
		r := csv.NewReader(strings.NewReader(content))
		r.LazyQuotes = lazy
		fields, wantErr := r.Read()
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(s.fields, fields) {
			t.Errorf("%q: %q, %v; want %q, %v", content, s.fields, err, fields, wantErr)
		}
	})
}

// FuzzCSVContent reads any bytes as typed values: it must end, and not panic.
func FuzzCSVContent(f *testing.F) {
	f.Add("sep=;\nTitle\nT;F;I\n1/2/26 1:05 PM +01;1.234,5;7,0\n")
	f.Add("\xff\xfeT\x00\r\x00\"\x00")
	type typed struct {
		T *time.Time `csv:",optional"`
		F float32    `csv:",optional"`
		I int8       `csv:",optional"`
	}
	f.Fuzz(func(t *testing.T, content string) {
		p := NewPart(t.Context(), FS(files("f", content)), cut(Info{Path: "f", Size: int64(len(content))}, 0)[0], BySuffix)
		p.undecodable = func(recordStart, []byte, error) error { return nil }
		r, err := CSV[typed](DecimalComma(), Thousands('.'), DayFirst()).Open(p)
		if err != nil {
			return
		}
		defer r.Close()
		for err == nil {
			err = r.Read(&splitreader.Batch[typed]{}, 10)
		}
	})
}

func TestCSVTitleAboveItsLimit(t *testing.T) {
	type sale struct {
		Shop  string
		Cents int64
	}
	const remark, table = "Remark of the instrument\n", "shop,cents\nnorth,5\n"
	if got := read(t, source(CSV[sale](), strings.Repeat(remark, maxTitleLines)+table)); len(got) != 1 {
		t.Errorf("read %v", got)
	}
	for _, title := range []string{strings.Repeat(remark, maxTitleLines+1), strings.Repeat("x", maxTitleBytes) + "\n"} {
		expect.Error(t, fails(t, source(CSV[sale](), title+table)), "remove the lines above it", "30 lines and 64 KiB")
	}
	if err := fails(t, source(CSV[sale](), remark)); strings.Contains(err.Error(), "30 lines") {
		t.Errorf("the error of a short file names the limit: %v", err)
	}
	misspelled := "shop,cent\n" + strings.Repeat("north,5\n", 2*maxTitleLines)
	if err := fails(t, source(CSV[sale](), misspelled)); strings.Contains(err.Error(), "30 lines") {
		t.Errorf("the error of a misspelled name names the limit: %v", err)
	}
}
