package function_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestLargeResultsAfterSmallOnesArePassedOnEarly(t *testing.T) {
	const small, all, largeBytes = 100, 300, 5 << 20
	memory := make([]byte, largeBytes+all)
	type loader = func(int64) []byte
	for name, add := range map[string]func(numbers, loader) stream.Stream[[]byte]{
		"Map": func(in numbers, load loader) stream.Stream[[]byte] { return stream.Map(in, load) },
		"FlatMap": func(in numbers, load loader) stream.Stream[[]byte] {
			return stream.FlatMap(in, func(n int64, emit func([]byte)) { emit(load(n)) })
		},
	} {
		var held, mostHeld int
		h := streamtest.New(t, func(in numbers) numbers {
			documents := add(in, func(n int64) []byte {
				if n < small {
					return memory[n:][:1]
				}
				held++
				mostHeld = max(mostHeld, held)
				return memory[n:][:largeBytes]
			})
			return stream.Map(documents, func(document []byte) int64 {
				if len(document) == largeBytes {
					held--
				}
				return int64(len(memory) - cap(document))
			})
		}, streamtest.Timestamps(time.UnixMilli))
		input := make([]int64, all)
		for i := range input {
			input[i] = int64(i)
		}
		h.Push(input...)
		got := h.TakeRecords()
		if len(got) != all || mostHeld > 16 {
			t.Fatalf("%s: got %d results, of which %d large ones were held at once", name, len(got), mostHeld)
		}
		for i, r := range got {
			if r.Value != int64(i) || r.Time.UnixMilli() != int64(i) {
				t.Fatalf("%s: result %d is %v", name, i, r)
			}
		}
	}
}

// indexOrigin gives each record its index as its position.
type indexOrigin struct{}

func (indexOrigin) Locate(i int) (split, position string) { return "", strconv.Itoa(i) }

func TestLargeResultsOfAMapKeepTheirOrigins(t *testing.T) {
	input, memory := []int{0, 1, 2, 3, 4}, make([]byte, 6<<20)
	op := function.Map(func(n int) []byte { return memory[n:] }).NewOperator()
	var batches []string
	expect.NoError(t, op.Connect("", &stage.Receiver{Receive: func(b *stage.Rows) error {
		var positions string
		for i := range b.Len() {
			_, position := b.Origin.Locate(i)
			positions += position
		}
		batches = append(batches, positions)
		return nil
	}}))
	expect.NoError(t, op.Open(&stage.Context{Metrics: &stage.Metrics{}}))
	expect.NoError(t, op.Input(false).Receive(&stage.Rows{
		Layout: &stage.Layout{Records: erased.Of[int]()}, Vals: erased.SliceOf(input),
		Times: make([]int64, len(input)), Origin: indexOrigin{},
	}))
	if !slices.Equal(batches, []string{"01", "23", "4"}) {
		t.Errorf("the batches have the positions %q", batches)
	}
}
