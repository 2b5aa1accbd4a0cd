package liveread

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func targetOf[K comparable]() *Target {
	return NewTarget[K]([]*entry.Field{{Name: "s", Decode: func([][]byte) (any, error) { return 0, nil }}})
}

// reversed is written backwards, so that its own text and its bytes differ.
type reversed [16]byte

func (r reversed) MarshalText() ([]byte, error) {
	slices.Reverse(r[:])
	return hex.AppendEncode(nil, r[:]), nil
}

func (r *reversed) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(strings.ReplaceAll(string(text), "-", ""))
	slices.Reverse(b)
	copy(r[:], b)
	return err
}

type level int

func (l level) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "L%d", int(l)), nil }

func (l *level) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "L%d", (*int)(l))
	return err
}

type (
	orderKey struct {
		Number int64 `json:"order_id"`
		Level  level `json:"level"`
	}
	swapped struct {
		A int `json:"b"`
		B int `json:"a"`
	}
	partlyHidden struct {
		A int `json:"x"`
		b int
	}
	nested struct{ IDs [1]reversed }
)

const uuid = "01000000-0000-0000-0000-000000000002"

func TestKeysInTheirOwnForm(t *testing.T) {
	digits := strings.ReplaceAll(uuid, "-", "")
	for _, c := range []struct {
		target *Target
		text   string
		want   any // A string is a part of the error, except for a key of that type.
	}{
		{targetOf[string](), `"a"`, `"a"`},
		{targetOf[level](), "3", level(3)},
		{targetOf[level](), "L3", level(3)},
		{targetOf[level](), `"L3"`, level(3)},
		{targetOf[level](), "null", "not a key"},
		{targetOf[[16]byte](), uuid, [16]byte{0: 1, 15: 2}},
		{targetOf[reversed](), digits, reversed{0: 1, 15: 2}},
		{targetOf[reversed](), uuid, reversed{0: 2, 15: 1}},
		{targetOf[nested](), `{"IDs":["` + digits + `"]}`, nested{[1]reversed{{0: 1, 15: 2}}}},
		{targetOf[nested](), `{"IDs":["` + uuid + `"]}`, nested{[1]reversed{{0: 2, 15: 1}}}},
		{targetOf[nested](), `{"IDs":[]}`, "got 0 parts"},
		{targetOf[orderKey](), `{"order_id":9007199254740993,"level":"L2"}`, orderKey{9007199254740993, 2}},
		{targetOf[orderKey](), `{"Number":1,"Level":2}`, orderKey{1, 2}},
		{targetOf[orderKey](), `[1,2]`, orderKey{1, 2}},
		{targetOf[orderKey](), `{"order_id":1}`, `member "level" is missing`},
		{targetOf[orderKey](), `{"order_id":null,"level":"L2"}`, "null"},
		{targetOf[orderKey](), `{"order_id":1,"level":"L2","x":1}`, `unknown field "x"`},
		{targetOf[swapped](), `{"A":1,"B":2}`, swapped{1, 2}},
		{targetOf[swapped](), `{"a":1,"b":2}`, swapped{2, 1}},
		{targetOf[partlyHidden](), `{"A":1,"b":2}`, partlyHidden{1, 2}},
		{targetOf[partlyHidden](), `{"x":1}`, "want 2"},
	} {
		item, err := c.target.ParseKey(c.text)
		if part, ok := c.want.(string); ok && c.target.keyFormat.ID != "string" {
			expect.Error(t, err, part)
		} else if err != nil || item.Key != c.want || item.Hash != c.target.hashKey(c.want) {
			t.Errorf("%s: got %v, %v; want %v", c.text, item.Key, err, c.want)
		}
	}
}

func FuzzParseKey(f *testing.F) {
	for _, text := range []string{uuid, `{"order_id":1,"level":"L2"}`, `{"i_ds":["` + uuid + `"]}`, `[1,2]`} {
		f.Add(text)
	}
	targets := []*Target{targetOf[orderKey](), targetOf[nested](), targetOf[reversed](), targetOf[level]()}
	f.Fuzz(func(t *testing.T, text string) {
		for _, target := range targets {
			if item, err := target.ParseKey(text); (err == nil) != (item.Key != nil) {
				t.Errorf("%q: got %v, %v", text, item.Key, err)
			}
		}
	})
}

func TestTimesInKeys(t *testing.T) {
	type reading struct {
		At    time.Time
		Meter int32 `json:"meter_id"`
	}
	at := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]any{
		"2026-03-01": at, "2026-02-28T19:00:00-05:00": at, `"2026-03-01T00:00:00Z"`: at,
		`["2026-03-01 01:00:00+01",7]`: reading{at, 7}, `{"At":"2026-03-01T00:00:00Z","meter_id":7}`: reading{at, 7},
	} {
		target := targetOf[reading]()
		if want == at {
			target = targetOf[time.Time]()
		}
		if item, err := target.ParseKey(text); err != nil || item.Key != want || item.Hash != target.hashKey(want) {
			t.Errorf("%s is the key %v, %v", text, item.Key, err)
		}
	}
	_, err := targetOf[time.Time]().ParseKey("yesterday")
	expect.Error(t, err, "is not a time such as")
}
