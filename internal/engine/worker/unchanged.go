package worker

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// unchangedBytes returns how many bytes of a task's data file repeat the file of its previous checkpoint, and
// would not be written by an incremental checkpoint. It compares the state of each operator in each key
// group, so it underestimates state that changes in few keys of every key group.
func (f *taskFiles) unchangedBytes(file *snapshot.FileWriter, parts []stage.Part) (unchanged int64) {
	var raw []string // Incremental checkpoints write raw state in full too.
	for _, p := range parts {
		if p.Keyed != nil && slices.ContainsFunc(p.Keyed.States(), func(s snapshot.State) bool { return s.Kind == snapshot.RawKind }) {
			raw = append(raw, p.Operator)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	sums := make([]uint32, 0, len(f.sums))
	file.EachPart(func(operator string, size int64, sum uint32) {
		if _, same := slices.BinarySearch(f.sums, sum); same && !slices.Contains(raw, operator) {
			unchanged += size
		}
		sums = append(sums, sum)
	})
	slices.Sort(sums)
	f.sums = sums
	return unchanged
}
