//go:build long && cgo && !race

package age

import "slices"

// A quantity is one kind of cost.
type quantity struct {
	name string
	// young summarizes the steps of the young job. The old job has the mean of its last steps.
	young func([]int64) int64
	// slack is growth that always passes, because a job of any size may have it.
	slack int64
}

const (
	storedBytes = iota
	storedFiles
	diskBytes
	stateMemory
	goHeap
	requests
)

// Sizes rise and fall, because Pebble compacts after twelve checkpoints. The young job begins empty, so its mean would
// be too low, and its size is the highest that it has had.
var quantities = [...]quantity{
	// The metadata of a job without state has 1.7 kB, and gains 0.3 kB after some restarts.
	storedBytes: {"bytes in the storage", slices.Max[[]int64], 4 << 10},
	// A write-ahead log uses up to 15 further names for its note if it publishes several times in a second.
	storedFiles: {"files in the storage", slices.Max[[]int64], 15},
	// The deletions that await a compaction can double the smallest databases, which have 70 kB.
	diskBytes: {"bytes on the local disk", slices.Max[[]int64], 96 << 10},
	// Arenas and timers take their memory in pieces of up to 64 KiB. Keys that never left would add over 1 MB.
	stateMemory: {"bytes of state memory", slices.Max[[]int64], 256 << 10},
	// The histories of metrics and checkpoints are bounded, but still fill up at this age, by about 3 kB in a step.
	// A leak of one key for each record would add 2.6 MB.
	goHeap: {"bytes on Go's heap", slices.Max[[]int64], 1 << 20},
	// The young job has fewer compactions, whose files are uploaded, deleted and restored.
	requests: {"requests per step", mean[int64], 5},
}

// costs has the values of each quantity in some steps.
type costs [len(quantities)][]int64

func (c *costs) add(quantity int, value int64) { c[quantity] = append(c[quantity], value) }

func mean[T int64 | float64](values []T) T {
	var sum T
	for _, v := range values {
		sum += v
	}
	return sum / T(len(values))
}
