//go:build long

package state

import (
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

func TestEvolutionOfStructs(t *testing.T) {
	n := int64(-7)
	t.Run("plain", func(t *testing.T) {
		evolve(t, []plainV1{{1, true, 0.5, [2]int16{1, -2}}, {-3, false, -2, [2]int16{}}},
			[]plainV2{{[2]int64{1, -2}, 0.5, 0, 1}, {[2]int64{}, -2, 0, -3}})
	})
	t.Run("encoded", func(t *testing.T) {
		evolve(t, []codedV1{{-7, "ann", 1.5, inner{-1, []int32{4, -5}}, map[string]inner{"a": {2, []int32{}}}, []string{"x"}}},
			[]codedV2{{map[string]*innerV2{"a": {[]int64{}, 2, nil}}, innerV2{[]int64{4, -5}, -1, nil}, "none", "ann", &n, 1.5}})
	})
	type grown struct {
		Name string
		N    int64
	}
	t.Run("a string is added", func(t *testing.T) { evolve(t, []plainV1{{N: 9}}, []grown{{N: 9}}) })
	t.Run("the string is left out", func(t *testing.T) {
		evolve(t, []grown{{"x", 70}}, []plainV2{{N: 70}})
	})
	type fields struct{ n, other int64 }
	type more struct {
		other, third int64
		n            int64
	}
	t.Run("not exported", func(t *testing.T) { evolveKeyed(t, []fields{{1, 2}}, []more{{2, 0, 1}}, false, false, nil) })
}

func TestEvolutionOfScalars(t *testing.T) {
	evolve(t, []int8{-128, 127}, []int16{-128, 127})
	evolve(t, []int16{-1}, []int32{-1})
	evolve(t, []int32{-1 << 31}, []int64{-1 << 31})
	evolve(t, []int32{5}, []int{5})
	evolve(t, []uint8{255}, []int16{255})
	evolve(t, []uint8{255}, []uint64{255})
	evolve(t, []uint16{65535}, []uint32{65535})
	evolve(t, []uint32{1<<32 - 1}, []int64{1<<32 - 1})
	evolve(t, []float32{1.25}, []float64{1.25})
	evolve(t, []int32{-9}, []float64{-9})
	evolve(t, []string{"a", ""}, [][]byte{[]byte("a"), {}})
	one := int64(1)
	evolve(t, []int32{1}, []*int64{&one})
	evolve(t, [][3]uint8{{1, 2, 3}}, [][3]uint8{{1, 2, 3}})
	evolve(t, [][]int32{{1, 2}, {}}, [][]int64{{1, 2}, {}})
	evolve(t, [][2]int32{{1, 2}}, [][]int64{{1, 2}})
	evolve(t, []map[string]float32{{"a": 1}}, []map[string]float64{{"a": 1}})
}

// A type change that would lose values is refused, and the error names the difference.
func TestEvolutionRefused(t *testing.T) {
	type v1 struct {
		A int64
		B inner
	}
	type narrower struct {
		A int32
		B inner
	}
	type inside struct{ X string }
	type nested struct {
		A int64
		B inside
	}
	type renamed struct{ Amount int64 }
	refuse[int64, int32](t, "it is int64 in the snapshot and int32 now")
	refuse[int64, uint64](t, "it is int64 in the snapshot and uint64 now")
	refuse[uint64, int64](t, "it is uint64 in the snapshot and int64 now")
	refuse[int64, float64](t, "it is int64 in the snapshot and float64 now")
	refuse[float64, float32](t, "it is float64 in the snapshot and float32 now")
	refuse[float32, int64](t, "it is float32 in the snapshot and int64 now")
	refuse[int32, string](t, "it is int32 in the snapshot and string now")
	refuse[time.Time, int64](t, "it is time.Time in the snapshot and int64 now")
	refuse[[2]uint8, [3]uint8](t, "it is [2]byte in the snapshot and [3]byte now")
	refuse[*int64, int64](t, "it is *int64 in the snapshot and int64 now")
	refuse[v1, narrower](t, "field A is int64 in the snapshot and int32 now")
	refuse[v1, nested](t, "field B.X is int32 in the snapshot and string now")
	refuse[v1, renamed](t, "no field that matches a stored field (A, B)", `alias=A`)
	refuse[v1, int64](t, "it is struct{A int64; B struct{X int32; Y []int32}} in the snapshot and int64 now")
	refuse[map[string]int64, map[string]int32](t, "field [] is int64 in the snapshot and int32 now")
}

func TestMigrate(t *testing.T) {
	chain := []Option{Migrate(v2to3), Migrate(v1to2)}
	last := accountV3{150, [3]byte{'E', 'U', 'R'}}
	evolve(t, []accountV1{{1.5}}, []accountV2{{150, "EUR"}}, Migrate(v1to2))
	evolve(t, []accountV1{{1.5}}, []accountV3{last}, chain...)
	evolve(t, []accountV2{{150, "EUR"}}, []accountV3{last}, chain...)
	evolve(t, []accountV3{last}, []accountV3{last}, chain...)
	// An earlier version of the old type.
	type older struct{ Euros float32 }
	evolve(t, []older{{1.5}}, []accountV3{last}, chain...)
}

// A custom codec supports migration through codec.Migrate.
func TestMigrateByCodec(t *testing.T) {
	c2, err := codec.Migrate(nil, nil, v1to2)
	ok(t, err)
	c3, err := codec.Migrate(codec.JSON[accountV3](), c2, v2to3)
	ok(t, err)
	last := accountV3{150, [3]byte{'E', 'U', 'R'}}
	evolve(t, []accountV2{{150, "EUR"}}, []accountV3{last}, Codec(c3))
	evolve(t, []accountV1{{1.5}}, []accountV2{{150, "EUR"}}, Codec(c2))
}

// JSON is read as JSON.
func TestEvolutionOutOfJSON(t *testing.T) {
	type v1 struct {
		By map[int]int32
		N  int64
	}
	type v2 struct {
		N int64
		S string
	}
	evolve(t, []v1{{map[int]int32{1: 2}, 3}}, []v2{{3, ""}})
	type v3 struct {
		N  int64
		By map[int]int64
	}
	evolve(t, []v1{{map[int]int32{1: 2}, 3}}, []v3{{3, map[int]int64{1: 2}}})
}
