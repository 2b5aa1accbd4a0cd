package stage

import "sync/atomic"

// Flow counts the batches that the subtasks of a source or a TimeAssigner emit in a scheduled run, which has one
// process. The subtasks share it. A nil Flow counts nothing.
type Flow struct {
	// Sources has the flows of the sources whose records reach a TimeAssigner. It must not change once a task runs.
	Sources []*Flow
	batches atomic.Int64
}

// Count adds a batch.
func (f *Flow) Count() {
	if f != nil {
		f.batches.Add(1)
	}
}

// Batches returns the number of batches so far, including those of Sources.
func (f *Flow) Batches() int64 {
	if f == nil {
		return 0
	}
	n := f.batches.Load()
	for _, source := range f.Sources {
		n += source.Batches()
	}
	return n
}
