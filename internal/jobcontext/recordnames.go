package jobcontext

import (
	"maps"
	"slices"
	"sync"
)

// RecordNames holds the names of the records that the registry codecs of a source have read, for each Go type. Snapshots
// store them, or a restart would accept the type that has ended the job. It is safe for concurrent use. A nil RecordNames
// has no names and keeps none.
type RecordNames struct {
	source string

	mu     sync.Mutex
	byType map[string][]string
}

// NewRecordNames returns the empty names of a source.
func NewRecordNames(source string) *RecordNames {
	return &RecordNames{source: source, byType: map[string][]string{}}
}

// Source returns the id of the source, or "" if r is nil.
func (r *RecordNames) Source() string {
	if r == nil {
		return ""
	}
	return r.source
}

// Add adds names for a Go type.
func (r *RecordNames) Add(goType string, names ...string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// The results of All share the old slice.
	r.byType[goType] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.byType[goType], names))))
}

// All returns the sorted names of each Go type. The caller must not change the slices.
func (r *RecordNames) All() map[string][]string {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.byType) == 0 {
		return nil
	}
	return maps.Clone(r.byType)
}
