package codec

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"
)

type timedRecord struct {
	At    time.Time
	Inner struct {
		Until time.Time `json:"until,omitempty"`
	}
}

func FuzzJSONTime(f *testing.F) {
	for _, text := range []string{
		`"2024-03-01T12:30:00Z"`, `"2024-03-01T12:30:00.120+05:30"`, `"2024-03-01T12:30:00,5-00:00"`, `"2024-03-01T1:30:00Z"`,
		`"2024-03-01T12:30:00+24:00"`, `"2024-03-01 12:30:00Z"`, `"2024-03-01T12:30:00\u005a"`, `"2024-02-30T00:00:00Z"`,
		`"2024-03-01T12:30:00Z","At":null`, `""`, `null`, `2024`, `{}`, `true`,
		`"2024-02-29T23:59:59.999999999Z"`, `"2023-02-29T00:00:00Z"`, `"2024-03-01T12:30:60Z"`, `"2024-03-01T12:30:00.Z"`,
		`"2024-03-01T12:30:00.1234567891Z"`, `"2024-13-01T12:30:00Z"`, `"2024-03-01T24:00:00Z"`,
	} {
		f.Add(text, int64(len(text))*1e10, int32(len(text)*len(text)*150))
	}
	c := JSON[timedRecord]()
	library := WithoutPlan(c)
	if !HasPlan(c) {
		f.Fatal("no plan")
	}
	f.Fuzz(func(t *testing.T, text string, seconds int64, offset int32) {
		src := []byte(`{"At":` + text + `}`)
		if !json.Valid(src) {
			return
		}
		got, err := c.Decode(src)
		if want, wantErr := library.Decode(src); (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Fatalf("decode %s: got %v (error %v), want %v (error %v)", src, got, err, want, wantErr)
		}
		got.Inner.Until = time.Unix(seconds, seconds%1e9).In(time.FixedZone("", int(offset)))
		b, err := c.Append(nil, got)
		if want, wantErr := library.Append(nil, got); (err == nil) != (wantErr == nil) || !bytes.Equal(b, want) {
			t.Fatalf("encoded as %s (error %v), want %s (error %v)", b, err, want, wantErr)
		}
	})
}
