package operator

import (
	"math"
	"math/bits"

	"github.com/weirstream/weir/internal/state/memory"
)

// turnover estimates how much of a subtask's state has changed since the last checkpoint. It observes the input
// and the arena, so it works wherever the state is kept.
type turnover struct {
	records int
	// sketch counts the distinct keys of the records, with an error of about a tenth (Flajolet, Martin:
	// Probabilistic Counting Algorithms for Data Base Applications, 1985).
	sketch [1 << sketchBits]uint32
	// allocated is the result of Arena.Allocated at the last checkpoint.
	allocated uint64
}

const (
	sketchBits = 6
	// sketchBias is the constant φ of the paper.
	sketchBias = 0.77351
	// usualEntry is the size in bytes that is assumed for an entry.
	usualEntry = 64
)

// add counts the records of a batch.
func (t *turnover) add(hashes []uint32) {
	t.records += len(hashes)
	for _, h := range hashes {
		if word, bit := &t.sketch[h>>(32-sketchBits)], h&-h; *word&bit == 0 {
			*word |= bit
		}
	}
}

// keys estimates the number of distinct keys. For few keys, the number of empty words is the better measure.
func (t *turnover) keys() float64 {
	const words = float64(len(t.sketch))
	var empty, ranks float64
	for _, word := range &t.sketch {
		ranks += float64(bits.TrailingZeros32(^word))
		if word == 0 {
			empty++
		}
	}
	if empty > 0 {
		return words * math.Log(words/empty)
	}
	return words / sketchBias * math.Exp2(ranks/words)
}

// share returns the changed fraction of a state that has a number of keys in tables and of records in logs. It is the
// lower of two estimates. That by number is too high if the idle keys are large. That by size is too high if a
// few keys allocate and free much.
func (t *turnover) share(keys, records int, arena *memory.Arena) float64 {
	if keys+records == 0 {
		return 1
	}
	touched, live := min(t.keys(), float64(keys)), float64(arena.Live())
	byNumber := max(touched, float64(min(t.records, records))) / float64(keys+records)
	bySize := (touched*usualEntry + float64(arena.Allocated()-t.allocated)) / max(float64(keys)*usualEntry+live, 1)
	return min(byNumber, bySize)
}
