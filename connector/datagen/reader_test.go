//go:build long

package datagen_test

import (
	"math"
	"reflect"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

// newReader returns a reader of an unbounded sequence with one split. A reader without a rate needs no context.
func newReader(t testing.TB, s datagen.Split) (connector.Reader[int64, datagen.Split], *connector.Output[int64]) {
	t.Helper()
	r, err := datagen.Source(-1, identity).NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.AddSplits([]datagen.Split{s}); err != nil {
		t.Fatal(err)
	}
	return r, connector.NewOutput[int64](1024)
}

func TestUnboundedSplitsEndAtTheLastIndex(t *testing.T) {
	const step = 3
	for left, want := range map[int64]int{3: 1, 4: 2, 5: 2} {
		r, out := newReader(t, datagen.Split{To: math.MaxInt64, Step: step, Next: math.MaxInt64 - left})
		if _, err := r.Poll(out); err != nil {
			t.Fatal(err)
		}
		if open, err := r.Snapshot(1); err != nil || len(open) > 0 || len(out.Vals) != want {
			t.Errorf("%d indices before the end: records %v, open splits %v, error %v", left, out.Vals, open, err)
		}
	}
}

func TestPollDoesNotAllocate(t *testing.T) {
	r, out := newReader(t, datagen.Split{To: math.MaxInt64, Step: 1})
	if n := testing.AllocsPerRun(100, func() {
		out.Reset()
		if _, err := r.Poll(out); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations per poll", n)
	}
}

func BenchmarkPoll(b *testing.B) {
	r, out := newReader(b, datagen.Split{To: math.MaxInt64, Step: 1})
	b.ReportAllocs()
	for n := 0; n < b.N; n += 1024 {
		out.Reset()
		if _, err := r.Poll(out); err != nil {
			b.Fatal(err)
		}
	}
}

func FuzzSplit(f *testing.F) {
	splits := datagen.Source(-1, identity).SplitCodec()
	b, _ := splits.Append(nil, datagen.Split{Number: 1, From: 10, To: 20, Step: 2, Next: 12})
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := splits.Decode(b)
		if err != nil {
			return
		}
		again, _ := splits.Append(nil, s)
		if back, err := splits.Decode(again); err != nil || back != s {
			t.Fatalf("%+v came back as %+v, %v", s, back, err)
		}
		r, out := newReader(t, s)
		if _, err := r.Poll(out); err != nil || (len(out.Vals) > 0) != (s.Next < s.To) {
			t.Fatalf("%+v gave %d records, and the error %v", s, len(out.Vals), err)
		}
	})
}

func FuzzEnumeration(f *testing.F) {
	states := datagen.Source(-1, identity).EnumeratorCodec()
	b, _ := states.Append(nil, datagen.Enumeration{Splits: 3, Pending: []datagen.Split{{Number: 1, From: 10, To: 20, Step: 2, Next: 12}}})
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := states.Decode(b)
		if err != nil {
			return
		}
		again, _ := states.Append(nil, e)
		if back, err := states.Decode(again); err != nil || !reflect.DeepEqual(back, e) {
			t.Fatalf("%+v came back as %+v, %v", e, back, err)
		}
	})
}
