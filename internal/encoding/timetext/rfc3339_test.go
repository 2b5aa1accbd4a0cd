package timetext

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

func compareRFC3339(t *testing.T, text []byte, seconds, nanos int64) {
	at := time.Unix(seconds, nanos).UTC()
	written, err := AppendRFC3339(nil, at)
	if want, wantErr := at.AppendText(nil); !bytes.Equal(written, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
		t.Fatalf("wrote %s (error %v), want %s (error %v)", written, err, want, wantErr)
	}
	for _, text := range [][]byte{written, text} {
		var want time.Time
		wantErr := want.UnmarshalText(text)
		if got, err := ParseRFC3339(text); !reflect.DeepEqual(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("%q: got %v (error %v), want %v (error %v)", text, got, err, want, wantErr)
		}
	}
}

func TestRFC3339OnEveryDay(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for day := int64(-400); day < 133*365; day++ {
		seconds, unit := day*secondsPerDay+r.Int64N(secondsPerDay), int64(math.Pow10(r.IntN(10)))
		nanos := r.Int64N(1e9) / unit * unit
		changed := time.Unix(seconds, nanos).UTC().AppendFormat(nil, time.RFC3339Nano)
		changed[r.IntN(len(changed))] = ',' + byte(r.IntN(15))
		compareRFC3339(t, changed, seconds, nanos)
	}
}

func FuzzRFC3339(f *testing.F) {
	f.Add([]byte("2024-02-29T23:59:59.123456789Z"), int64(year10000), int64(-1))
	f.Add([]byte("2026-04-30T00:00:00Z"), int64(year10000), int64(0))
	f.Fuzz(compareRFC3339)
}
