//go:build long

package datagen

import (
	"math"
	"reflect"
	"testing"

	"github.com/weirstream/weir/connector"
)

func TestUnboundedSplitsEndAtTheLastIndex(t *testing.T) {
	for _, s := range makeSplits(-1, 3, false, false) {
		s.Next = math.MaxInt64 - 4
		s.advance(s.left())
		if s.left() != 0 || s.Next != s.To {
			t.Errorf("split %v did not end", s)
		}
	}
}

func TestPollDoesNotAllocate(t *testing.T) {
	r, out := benchReader()
	if n := testing.AllocsPerRun(100, func() {
		out.Reset()
		if _, err := r.Poll(out); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations per poll", n)
	}
}

func benchReader() (*reader[int64], *connector.Output[int64]) {
	r := &reader[int64]{gen: Source(0, func(i int64) int64 { return i }).fill}
	_ = r.AddSplits(makeSplits(-1, 1, false, false))
	return r, connector.NewOutput[int64](1024)
}

func BenchmarkPoll(b *testing.B) {
	r, out := benchReader()
	b.ReportAllocs()
	for n := 0; n < b.N; n += 1024 {
		out.Reset()
		if _, err := r.Poll(out); err != nil {
			b.Fatal(err)
		}
	}
}

func FuzzSplit(f *testing.F) {
	b, _ := splitCodec{}.Append(nil, Split{1, 10, 20, 2, 12})
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := splitCodec{}.Decode(b)
		if err != nil {
			return
		}
		again, _ := splitCodec{}.Append(nil, s)
		if back, err := (splitCodec{}).Decode(again); err != nil || back != s {
			t.Fatalf("%+v came back as %+v, %v", s, back, err)
		}
		if n := s.left(); n < 0 {
			t.Fatalf("%d records are left of %+v", n, s)
		}
	})
}

func FuzzEnumeration(f *testing.F) {
	b, _ := enumerationCodec{}.Append(nil, Enumeration{3, []Split{{1, 10, 20, 2, 12}}})
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := enumerationCodec{}.Decode(b)
		if err != nil {
			return
		}
		again, _ := enumerationCodec{}.Append(nil, e)
		if back, err := (enumerationCodec{}).Decode(again); err != nil || !reflect.DeepEqual(back, e) {
			t.Fatalf("%+v came back as %+v, %v", e, back, err)
		}
	})
}
