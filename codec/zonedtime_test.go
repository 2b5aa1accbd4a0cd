package codec_test

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/weirstream/weir/codec"
)

// throughDefaultCodec encodes and decodes v.
func throughDefaultCodec[T any](t *testing.T, v T) T {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := codec.For[T]()
	check(err)
	data, err := c.Append(nil, v)
	check(err)
	got, err := c.Decode(data)
	check(err)
	return got
}

func TestZonedTimeKeepsItsZone(t *testing.T) {
	type zoned = codec.ZonedTime
	type plain struct{ Due []*zoned }
	type embedding struct {
		codec.ZonedTime
		N int
	}
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	repeated := time.Date(2026, 10, 25, 0, 30, 0, 0, time.UTC).In(berlin)
	for text, want := range map[string]time.Time{
		"2026-03-28T12:00:00.000000001+01:00[Europe/Berlin]": time.Date(2026, 3, 28, 12, 0, 0, 1, berlin),
		"2026-10-25T02:30:00+02:00[Europe/Berlin]":           repeated,
		"2026-10-25T02:30:00+01:00[Europe/Berlin]":           repeated.Add(time.Hour),
		"1850-01-01T11:06:32Z[Europe/Berlin]":                time.Date(1850, 1, 1, 12, 0, 0, 0, berlin),
		"2026-03-28T12:00:00+01:00":                          time.Date(2026, 3, 28, 12, 0, 0, 0, time.FixedZone("CET", 3600)),
		"0001-01-01T00:00:00Z":                               {},
	} {
		z := zoned{Time: want}
		if got, err := z.MarshalText(); err != nil || string(got) != text {
			t.Errorf("%s is written as %s, %v", text, got, err)
		}
		for i, got := range []zoned{
			throughDefaultCodec(t, z), *throughDefaultCodec(t, plain{[]*zoned{&z}}).Due[0],
			throughDefaultCodec(t, embedding{z, 1}).ZonedTime, throughDefaultCodec(t, map[int]zoned{1: z})[1],
		} {
			if !got.Time.Equal(want) || !got.Time.AddDate(0, 0, 1).Equal(want.AddDate(0, 0, 1)) {
				t.Errorf("%s in shape %d is read as %v", text, i, got)
			}
		}
	}
}

func TestZonedTimeErrors(t *testing.T) {
	for suffix, want := range map[string]string{"[Mars/Olympus]": "time/tzdata", "[UTC": "a time such as", "]": "a time such as", "[]": "name", "[./UTC]": "name"} {
		if err := new(codec.ZonedTime).UnmarshalText([]byte("2026-03-28T12:00:00Z" + suffix)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", suffix, err, want)
		}
	}
	if text, err := (codec.ZonedTime{Time: time.Unix(0, 0).In(time.FixedZone("", 30))}).MarshalText(); err == nil {
		t.Errorf("an offset of 30 seconds is written as %s", text)
	}
}

func FuzzZonedTime(f *testing.F) {
	f.Add("2026-03-28T12:00:00.5+01:00[Europe/Berlin]")
	f.Add("1850-01-01T00:00:00-03:30")
	f.Fuzz(func(t *testing.T, input string) {
		var first, second codec.ZonedTime
		if first.UnmarshalText([]byte(input)) != nil {
			return
		}
		if text, err := first.MarshalText(); err == nil && (second.UnmarshalText(text) != nil || !second.Time.Equal(first.Time)) {
			t.Errorf("%v is written as %s and read as %v", first, text, second)
		}
	})
}
