package retract

import (
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

func number(row erased.Ref) (uint64, bool) { return *erased.As[uint64](row), true }

var (
	greatest = &Aggregate{Terms: []Term{{Kind: Greatest, Of: number}}}
	sums     = &Aggregate{Terms: []Term{{Kind: Sum, Signed: true, Of: number}, {Kind: WrappingSum, Of: number}}}
)

// change adds or removes a random row, and passes the total through its encoding.
func change(t *testing.T, random *rand.Rand, a *Aggregate, total *Total, rows []uint64, size int, row uint64) []uint64 {
	t.Helper()
	if i := random.IntN(2 * size); i < len(rows) {
		total.Remove(a, erased.RefTo(&rows[i]))
		rows = slices.Delete(rows, i, i+1)
	} else {
		total.Add(a, erased.RefTo(&row))
		rows = append(rows, row)
	}
	if err := total.Decode(a, total.Append(a, nil)); err != nil {
		t.Fatal(err)
	}
	return rows
}

func TestGreatestIsRightAndSeldomLost(t *testing.T) {
	for _, c := range []struct {
		size    int
		numbers uint64
	}{{2, 3}, {50, 2}, {50, 30}, {200, math.MaxUint64}} {
		random := rand.New(rand.NewPCG(1, c.numbers))
		total := new(Total)
		lost := 0
		var rows []uint64
		total.Reset(greatest)
		for range 20_000 {
			rows = change(t, random, greatest, total, rows, c.size, random.Uint64N(c.numbers))
			switch values, ok := total.Values(greatest, nil); {
			case !ok:
				lost++
				total.Reset(greatest)
				for i := range rows {
					total.Add(greatest, erased.RefTo(&rows[i]))
				}
			case values[0].Empty != (len(rows) == 0) || len(rows) > 0 && values[0].Number != slices.Max(rows):
				t.Fatalf("%+v: the value is %+v for the rows %v", c, values[0], rows)
			}
		}
		if lost > 5 { // The greatest row itself is removed about 10,000/size times.
			t.Errorf("%+v: the greatest number was lost %d times", c, lost)
		}
	}
}

func TestSumHasAValueWheneverItFits(t *testing.T) {
	random, total := rand.New(rand.NewPCG(1, 2)), new(Total)
	var rows []uint64
	total.Reset(sums)
	for range 2000 {
		rows = change(t, random, sums, total, rows, 4, random.Uint64())
		want := new(big.Int)
		for _, x := range rows {
			want.Add(want, big.NewInt(int64(x)))
		}
		values, ok := total.Values(sums, nil)
		if ok != want.IsInt64() || ok && (int64(values[0].Number) != want.Int64() || values[1] != values[0]) {
			t.Fatalf("the values are %v (%t), want %v", values, ok, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte{1, 2, 0, 0, 2, 5, 1})
	f.Fuzz(func(t *testing.T, src []byte) {
		var first, second Total
		if first.Decode(greatest, src) != nil {
			return
		}
		encoded := first.Append(greatest, nil)
		if err := second.Decode(greatest, encoded); err != nil || !slices.Equal(second.Append(greatest, nil), encoded) {
			t.Errorf("%x does not survive its encoding %x: %v", src, encoded, err)
		}
	})
}
