package jobcontext

import (
	"strconv"

	"github.com/weirstream/weir/internal/base/concurrent"
)

// ResolvedStarts keeps the start positions that enumerators have resolved, for the later attempts of one run of a job.
// Until a checkpoint stores them, a restart would resolve a position such as "latest" again, and skip the records in
// between. It is safe for concurrent use. The zero value keeps nothing.
type ResolvedStarts struct {
	values *concurrent.Map
	scope  string
}

// NewResolvedStarts returns the empty memory of one run.
func NewResolvedStarts() ResolvedStarts { return ResolvedStarts{values: new(concurrent.Map)} }

// Within returns the part of the memory that has the name, such as that of one source.
func (r ResolvedStarts) Within(name string) ResolvedStarts {
	r.scope += strconv.Quote(name)
	return r
}

// Keep stores a value, which must not change afterwards.
func (r ResolvedStarts) Keep(value any) {
	if r.values != nil {
		r.values.Store(r.scope, value)
	}
}

// Kept returns the last value that was passed to Keep, or nil.
func (r ResolvedStarts) Kept() any {
	if r.values == nil {
		return nil
	}
	value, _ := r.values.Load(r.scope)
	return value
}
