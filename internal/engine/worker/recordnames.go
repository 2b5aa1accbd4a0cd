package worker

import "github.com/weirstream/weir/internal/jobcontext"

// recordNames returns the names that any subtask of a source had read. r may be nil.
func (r *Restored) recordNames(source string) *jobcontext.RecordNames {
	all := jobcontext.NewRecordNames(source)
	if op := r.Operator(source); op != nil {
		for _, s := range op.Subtasks {
			for goType, names := range s.RecordNames {
				all.Add(goType, names...)
			}
		}
	}
	return all
}
