package codec_test

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// storedValue is an entry of the files testdata/0e1bc81a-avro-VERSION.json. That release wrote them for storedCases,
// built with that version of twmb/avro. They omit the values that it refused or could not read back.
type storedValue struct {
	Case, Codec string
	Format      codec.Format
	Bytes       []byte
}

// storedCase is a value with one of its codecs.
type storedCase struct {
	name, codec string
	// write fails if the type has no such codec.
	write func() (codec.Format, []byte, bool)
	// reads reports whether a stored value equals that of the case.
	reads func(codec.Format, []byte) (bool, error)
}

func storedCasesOf[T any](name string, v T) (cases []storedCase) {
	byDefault, _ := codec.For[T]() // It is nil for a type that only state accepts.
	inTables := codec.InTables[T]()
	if inTables == nil {
		inTables = byDefault
	}
	for i, c := range []codec.Codec[T]{byDefault, codec.InState[T](), inTables} {
		cases = append(cases, storedCase{
			name: name, codec: []string{"default", "state", "table"}[i],
			write: func() (codec.Format, []byte, bool) {
				if c == nil {
					return codec.Format{}, nil, false
				}
				b, err := c.Append(nil, v)
				return c.Format(), b, err == nil
			},
			reads: func(stored codec.Format, src []byte) (bool, error) {
				reader := c
				if reader == nil {
					reader = codec.InState[T]()
				}
				got, err := codec.ReadAs(reader, stored, src)
				return reflect.DeepEqual(got, v), err
			},
		})
	}
	return cases
}

type onlyWritesText int

func (n onlyWritesText) MarshalText() ([]byte, error) { return []byte(strconv.Itoa(int(n))), nil }

type onlyReadsText int64

func (n *onlyReadsText) UnmarshalText(text []byte) error {
	v, err := strconv.ParseInt(string(text), 10, 64)
	*n = onlyReadsText(v)
	return err
}

// printedLabel is a struct with only one text method.
type printedLabel struct {
	Text string
	Size int
}

func (l printedLabel) MarshalText() ([]byte, error) { return []byte(l.Text), nil }

type storedVisit struct {
	At   codec.UnixMillis
	Page string
}

func storedCases() []storedCase {
	type (
		Origin  struct{ Seen codec.UnixMicros }
		numbers struct {
			*Origin
			Seconds codec.UnixSeconds
			Count   *codec.LenientInt
			Prices  []codec.LenientFloat
			Visits  map[string]storedVisit
			Last    storedVisit
		}
		tagged struct {
			At   codec.UnixMillis `avro:",timestamp-millis"`
			Page string
		}
		partlyTagged struct {
			At    codec.UnixMillis `avro:",timestamp-millis"`
			Count codec.LenientInt
			Page  string
		}
		ordinary struct {
			ID      [4]byte
			Name    string `avro:"name,alias=title,default=none"`
			Big     uint64
			At      time.Time
			Wait    time.Duration
			Weights []float32
			Next    *ordinary
		}
		dated struct {
			Day time.Time `avro:",date"`
			At  time.Time `avro:",local-timestamp-micros"`
		}
		reads struct {
			N    onlyReadsText
			Page string
		}
		writes  struct{ N []onlyWritesText }
		labeled struct{ Label printedLabel }
	)
	const at = 1_700_000_000_123
	day, visit := time.Date(2027, 1, 8, 0, 0, 0, 0, time.UTC), storedVisit{at, "home"}
	return slices.Concat(
		storedCasesOf("visit", visit),
		storedCasesOf("list", []codec.UnixMillis{at, 1}),
		storedCasesOf("numbers", numbers{
			&Origin{at * 1000}, at / 1e3, new(codec.LenientInt(3)), []codec.LenientFloat{19.99},
			map[string]storedVisit{"a": visit}, visit,
		}),
		storedCasesOf("tagged", tagged{at, "home"}),
		storedCasesOf("partly tagged", partlyTagged{at, 3, "home"}),
		storedCasesOf("ordinary", ordinary{[4]byte{1}, "a", 1 << 63, day, time.Hour, []float32{0.5}, nil}),
		storedCasesOf("dated", dated{day, day.Add(time.Hour)}),
		storedCasesOf("only reads text", reads{7, "home"}),
		storedCasesOf("only writes text", writes{[]onlyWritesText{7}}),
		storedCasesOf("struct that writes text", printedLabel{"a", 2}),
		storedCasesOf("field that writes text", labeled{printedLabel{"a", 2}}),
	)
}

func storedValues(t *testing.T, version string) (values []storedValue) {
	t.Helper()
	text, err := os.ReadFile("testdata/0e1bc81a-avro-" + version + ".json")
	expect.NoError(t, err)
	expect.NoError(t, json.Unmarshal(text, &values))
	return values
}

func caseOf(stored storedValue) storedCase {
	cases := storedCases()
	return cases[slices.IndexFunc(cases, func(c storedCase) bool { return c.name == stored.Case && c.codec == stored.Codec })]
}

func TestOpensWhatEitherAvroVersionStored(t *testing.T) {
	for _, version := range []string{"1.11.0", "1.12.1"} {
		for _, stored := range storedValues(t, version) {
			if equal, err := caseOf(stored).reads(stored.Format, stored.Bytes); err != nil || !equal {
				t.Errorf("%s of %s, version %s: the value has changed; error %v", stored.Codec, stored.Case, version, err)
			}
		}
	}
}

// That version is in the go.mod of the release, so most snapshots need no conversion.
func TestWritesWhatAvroVersion11Stored(t *testing.T) {
	for _, stored := range storedValues(t, "1.11.0") {
		format, b, ok := caseOf(stored).write()
		if !ok || format != stored.Format || !bytes.Equal(b, stored.Bytes) {
			t.Errorf("%s of %s: got %x in %v, want %x in %v", stored.Codec, stored.Case, b, format, stored.Bytes, stored.Format)
		}
	}
}

func TestFieldsChangeBesideAMislabeledNumber(t *testing.T) {
	type (
		grown struct {
			User string
			Page string
			At   *codec.UnixMillis
		}
		shrunk struct{ At codec.UnixMillis }
	)
	stored := storedValues(t, "1.12.1")[0]
	wantSame(t, stored.Format.Describe(), "struct{At string; Page string}")
	at := codec.UnixMillis(1_700_000_000_123)
	more, err := codec.ReadAs(codec.InState[grown](), stored.Format, stored.Bytes)
	expect.NoError(t, err)
	wantSame(t, more, grown{Page: "home", At: &at})
	less, err := codec.ReadAs(codec.InState[shrunk](), stored.Format, stored.Bytes)
	expect.NoError(t, err)
	wantSame(t, less, shrunk{at})
}

// A field that really was a string has the schema of a mislabeled number.
func TestStringDoesNotBecomeANumber(t *testing.T) {
	type (
		text    struct{ V, Page string }
		integer struct {
			V    codec.LenientInt
			Page string
		}
		float struct {
			V    codec.LenientFloat
			Page string
		}
	)
	old := codec.InState[text]()
	for _, number := range []string{"1", "1234", "1234.56", "12345678"} {
		src, err := old.Append(nil, text{number, "home"})
		expect.NoError(t, err)
		_, err = codec.ReadAs(codec.InState[integer](), old.Format(), src)
		expect.Error(t, err, "really was a string", "migration")
		_, err = codec.ReadAs(codec.InState[float](), old.Format(), src)
		expect.Error(t, err, "really was a string", "migration")
	}

	migrating, err := codec.Migrate(codec.InState[integer](), old, func(v text) (n integer, err error) {
		err = n.V.UnmarshalText([]byte(v.V))
		return n, err
	})
	expect.NoError(t, err)
	reader, err := codec.Resolve(migrating, old.Format())
	expect.NoError(t, err)
	src, err := old.Append(nil, text{V: "1234"})
	expect.NoError(t, err)
	got, err := reader.Decode(src)
	expect.NoError(t, err)
	wantSame(t, got, integer{V: 1234})
}

func TestAvroRefusesFieldsWithOneTextMethod(t *testing.T) {
	_, err := codec.For[struct{ N []*onlyWritesText }]()
	expect.Error(t, err, "field N", "onlyWritesText", "add UnmarshalText")
	_, err = codec.Avro[struct {
		At codec.UnixMillis
		N  onlyReadsText
	}]()
	expect.Error(t, err, "field N", "onlyReadsText", "add MarshalText")
	_, err = codec.Avro[struct {
		N onlyReadsText `avro:"-"`
		M int
	}]()
	expect.NoError(t, err)
}
