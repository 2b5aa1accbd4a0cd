package codec

import (
	stdjson "encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
)

type produced struct {
	S  UnixSeconds  `json:"s"`
	Ms UnixMillis   `json:"ms"`
	Us UnixMicros   `json:"us,omitempty"`
	At Timestamp    `json:"at,omitempty"`
	N  LenientInt   `json:"n"`
	F  LenientFloat `json:"f"`
}

const producedJSON = `{"s":1709296200.123,"ms":"1709296200123","us":1709296200123000.0,"at":"2024-03-01 12:30:00.123","n":"9007199254740993","f":"19.99"}`

func TestMissingEpochTimeIsTheZeroTime(t *testing.T) {
	v, err := JSON[produced]().Decode([]byte(`{"ms":null}`))
	expect.NoError(t, err)
	for i, got := range []time.Time{v.S.Time(), v.Ms.Time(), v.Us.Time()} {
		if !got.IsZero() {
			t.Errorf("time %d is %v", i, got)
		}
	}
}

func TestFieldTypesUseThePlan(t *testing.T) {
	expect.SkipUnlessBorrowing(t)
	c, src := JSON[produced](), []byte(producedJSON)
	v, err := c.Decode(src)
	if err != nil || v.N != 9007199254740993 || v.F != 19.99 {
		t.Fatalf("got %+v, %v", v, err)
	}
	want := time.Date(2024, 3, 1, 12, 30, 0, 123e6, time.UTC)
	for i, got := range []time.Time{v.S.Time(), v.Ms.Time(), v.Us.Time(), v.At.Time} {
		if !got.Equal(want) {
			t.Errorf("time %d is %v, want %v", i, got, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() { v, err = c.Decode(src) }); n > 0 {
		t.Errorf("%v allocations for a record", n)
	}
}

func TestTimestampVariants(t *testing.T) {
	for text, want := range map[string]string{
		"2024-03-01T12:30:00.5Z":        "2024-03-01T12:30:00.5Z",
		"2024-03-01T12:30:00":           "2024-03-01T12:30:00Z",
		"2024-03-01 12:30:00.123456+02": "2024-03-01T12:30:00.123456+02:00",
		"2024-03-01 12:30:00 -0530":     "2024-03-01T12:30:00-05:30",
		"2024-03-01 12:30:00 UTC":       "2024-03-01T12:30:00Z",
		"2024-03-01 12:30":              "2024-03-01T12:30:00Z",
		"2024-03-01":                    "2024-03-01T00:00:00Z",
		"2024-03-01 12:30:00 CET":       "",
		"2024-03-01 12:30:00 PM":        "",
		"2024-02-30 12:30:00":           "",
		"01/03/2024":                    "",
		"1709296200":                    "",
		"":                              "",
	} {
		var v Timestamp
		err := v.UnmarshalText([]byte(text))
		if got := v.Format(time.RFC3339Nano); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%q: got %s, %v, want %q", text, got, err, want)
		}
	}
}

func TestFieldTypesInState(t *testing.T) {
	want, err := JSON[produced]().Decode([]byte(producedJSON))
	if err != nil {
		t.Fatal(err)
	}
	wantStored(t, want)
	wantStored(t, want.At)
	wantStored(t, want.Ms)
	wantStored(t, map[UnixMillis]produced{want.Ms: want})
}

func wantStored[T any](t *testing.T, want T) {
	t.Helper()
	c, err := For[T]()
	if err != nil {
		t.Fatal(err)
	}
	b, err := c.Append(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestJSONErrorNamesTheFieldType(t *testing.T) {
	type event struct {
		T     time.Time
		I     int
		F     float64
		Inner produced
	}
	long := strings.Repeat("9", 1<<20)
	for _, c := range [][]string{
		{`{"I":1,"T":1709296200}`, `member "T"`, "codec.UnixSeconds, codec.UnixMillis or codec.UnixMicros"},
		{`{"T":"2024-03-01 12:30:00"}`, `member "T"`, "codec.Timestamp"},
		{`{"I":"1"}`, "event.I", "codec.LenientInt"},
		{`{"I":1.0}`, "event.I", "codec.LenientInt"},
		{`{"F":"1"}`, "event.F", "codec.LenientFloat"},
		{`{"Inner":{"n":1,"s":1709296200123}}`, `member "Inner.s"`, "codec.UnixMillis"},
		{`{"Inner":{"ms":1709296200123000}}`, "codec.UnixMicros"},
		{`{"Inner":{"us":1709296200123000000}}`, "nanoseconds"},
		{`{"Inner":{"n":"1.5"}}`, "codec.LenientFloat"},
		{`{"Inner":{"n":""}}`, "not an integer"},
		{`{"Inner":{"f":"NaN"}}`, "finite"},
		{`{"T":"` + long + `"}`, "1048576 bytes"},
		{`{"I":` + long + `}`, "1048576 bytes", "event.I"},
		{`{"Inner":{"at":"` + long + `"}}`, "1048576 bytes"},
	} {
		_, err := JSON[event]().Decode([]byte(c[0]))
		if _, ok := errors.AsType[*DecodeError](err); !ok || len(err.Error()) > 500 {
			t.Fatalf("%.60s: got %.600v", c[0], err)
		}
		for _, want := range c[1:] {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%.60s: got %v, want %q in it", c[0], err, want)
			}
		}
	}
}

func FuzzFieldTypes(f *testing.F) {
	for _, seed := range []string{producedJSON, `{"s":null,"at":null}`, `{"n":"\u0031"}`, `{"n":01}`, `{"f":true}`, `{"at":{}}`, `{"n":1,"n":null}`, `{"at":"2024-03-01 01:02+03"}`} {
		f.Add([]byte(seed))
	}
	c := JSON[produced]()
	f.Fuzz(func(t *testing.T, src []byte) {
		var want produced
		wantErr := UnmarshalInput(src, &want)
		got, err := c.Decode(src)
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v, want %+v, %v", got, err, want, wantErr)
		}
		wantText, wantErr := stdjson.Marshal(got)
		if text, err := c.Append(nil, got); (err == nil) != (wantErr == nil) || string(text) != string(wantText) {
			t.Fatalf("wrote %s, %v, want %s, %v", text, err, wantText, wantErr)
		}
	})
}

func TestNumericFieldTypesAloneInState(t *testing.T) {
	wantStoredAlone(t, UnixSeconds(1709296200.5), "1709296200.5")
	wantStoredAlone(t, UnixMillis(1709296200123), "1709296200123")
	wantStoredAlone(t, UnixMicros(1709296200123456), "1709296200123456")
	wantStoredAlone(t, LenientInt(-42), "-42")
	wantStoredAlone(t, LenientFloat(19.99), "19.99")

	type mixed struct {
		At    UnixMillis
		Time  time.Time
		Count uint64
	}
	wantStored(t, mixed{1, time.Unix(1, 1).UTC(), 1 << 63})
}

func wantStoredAlone[T any](t *testing.T, v T, number string) {
	t.Helper()
	wantStoredAndAvro(t, v)
	wantStoredAndAvro(t, &v)
	wantStoredAndAvro(t, []T{v})
	wantStoredAndAvro(t, map[string]T{"a": v})
	wantStoredAndAvro(t, struct{ V T }{v})
	wantStoredAndAvro(t, struct{ V, Nil *T }{V: &v})
	if b, err := JSON[[]T]().Append(nil, []T{v}); err != nil || string(b) != "["+number+"]" {
		t.Errorf("JSON of %T: %s, %v", v, b, err)
	}
}

func wantStoredAndAvro[T any](t *testing.T, want T) {
	t.Helper()
	wantStored(t, want)
	c, err := Avro[T]()
	if err != nil {
		t.Fatal(err)
	}
	b, err := c.Append(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Decode(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}
