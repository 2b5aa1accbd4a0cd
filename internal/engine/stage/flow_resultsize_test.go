package stage

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// batchLengths emits n results, and returns the lengths of the batches that the receiver gets.
func batchLengths[T any](t *testing.T, n int, result func(i int) T) (lengths []int) {
	t.Helper()
	e := NewEmitter(erased.Of[T]())
	err := e.Connect(&Receiver{Receive: func(b *Rows) error {
		lengths = append(lengths, b.Len())
		return nil
	}})
	for i := range n {
		OutOf[T](e).Emit(result(i), 0)
	}
	if err != nil || e.Flush() != nil {
		t.Fatal(err, e.Err())
	}
	return lengths
}

type document struct {
	ID    int
	Title string
	Body  []byte
}

func TestEmitterPassesOnLargeResultsEarly(t *testing.T) {
	const small, large = batchMax, 40
	memory := make([]byte, resultBytes+small+large)
	body := func(i int) []byte {
		if i < small {
			return memory[i:][:10]
		}
		return memory[i:][:resultBytes]
	}
	for name, lengths := range map[string][]int{
		"slice":   batchLengths(t, small+large, body),
		"struct":  batchLengths(t, small+large, func(i int) document { return document{Body: body(i)} }),
		"pointer": batchLengths(t, small+large, func(i int) *document { return &document{Body: body(i)} }),
		"nested":  batchLengths(t, small+large, func(i int) []document { return []document{{Body: body(i)}} }),
	} {
		if lengths[0] != small || slices.Max(lengths[1:]) > measureEvery || slices.Max(lengths[2:]) > 2 {
			t.Errorf("%s: the batches have the lengths %v", name, lengths)
		}
	}
}

func TestResultsThatShareALargeValueFillTheirBatches(t *testing.T) {
	shared := make([]byte, 2*resultBytes)
	for name, lengths := range map[string][]int{
		"struct":  batchLengths(t, 2*batchMax, func(int) document { return document{Body: shared} }),
		"pointer": batchLengths(t, 2*batchMax, func(int) *document { return &document{Body: shared} }),
		"nil":     batchLengths(t, 2*batchMax, func(int) *document { return nil }),
		"number":  batchLengths(t, 2*batchMax, func(i int) int { return i }),
	} {
		if !slices.Equal(lengths, []int{batchMax, batchMax}) {
			t.Errorf("%s: the batches have the lengths %v", name, lengths)
		}
	}
}

// BenchmarkResultSize emits small results with and without the measurement.
func BenchmarkResultSize(b *testing.B) {
	for _, name := range []string{"measured", "unmeasured"} {
		b.Run(name, func(b *testing.B) {
			e := NewEmitter(erased.Of[document]())
			if name == "unmeasured" {
				e.size = NewResultSize(erased.Of[int]())
			}
			out, body := OutOf[document](e), make([]byte, 100)
			for i := range b.N {
				out.Emit(document{i, "title", body}, 0)
			}
		})
	}
}
