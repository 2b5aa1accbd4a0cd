package recovery

import (
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// SharedRefs counts the references from snapshots to a job's shared files and determines which
// files can be deleted. It tracks the snapshots that recovery found in the job's directory, and
// this attempt's snapshots from their first acknowledgement on. It is safe for concurrent use.
type SharedRefs struct {
	attempt int64
	// keepEarlier prevents the deletion of earlier attempts' files, because a snapshot that
	// recovery could not read may need them.
	keepEarlier bool
	without     Rules

	mu sync.Mutex
	// refs maps the storage name of a file to the number of snapshots that refer to it. held maps a
	// snapshot's directory to its shared files.
	refs map[string]int
	held map[string]map[string]bool
	// open holds the triggered checkpoints that still await a task's part. That part may refer to
	// any file that the newest completed checkpoint lists, or listed when the upload began.
	open map[int64]bool
	// waiting maps each unreferenced file to the newest checkpoint that was open when its last
	// reference was dropped.
	waiting map[string]int64
}

// NewSharedRefs returns the counts of an attempt that knows no snapshot.
func NewSharedRefs(attempt int64, without Rules) *SharedRefs {
	return &SharedRefs{
		attempt: attempt, without: without, refs: map[string]int{}, held: map[string]map[string]bool{},
		open: map[int64]bool{}, waiting: map[string]int64{},
	}
}

// Hold adds references from the snapshot in dir to the named files.
func (s *SharedRefs) Hold(dir string, names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		if s.held[dir] == nil {
			s.held[dir] = map[string]bool{}
		}
		if !s.held[dir][name] {
			s.held[dir][name] = true
			s.refs[name]++
		}
	}
}

// Referenced returns the files to which any snapshot refers, in no fixed order.
func (s *SharedRefs) Referenced() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.refs))
}

// Drop removes the references of the snapshot in dir and returns the files that can now be deleted.
func (s *SharedRefs) Drop(dir string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var newest int64
	for id := range s.open {
		newest = max(newest, id)
	}
	for name := range s.held[dir] {
		s.refs[name]--
		if s.refs[name] == 0 || s.without.off(CountReferences) {
			delete(s.refs, name)
			s.waiting[name] = newest
		}
	}
	delete(s.held, dir)
	return s.freeLocked()
}

// Opened records that a checkpoint was triggered.
func (s *SharedRefs) Opened(id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[id] = true
}

// Closed records that a checkpoint was fully acknowledged or aborted, and returns the files that
// can now be deleted.
func (s *SharedRefs) Closed(id int64) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.open[id] {
		return nil
	}
	delete(s.open, id)
	return s.freeLocked()
}

// freeLocked removes and returns the unreferenced files that no open checkpoint can refer to.
func (s *SharedRefs) freeLocked() (names []string) {
	for _, name := range sortedKeys(s.waiting) {
		_, attempt, _ := snapshot.SharedWriter(name)
		switch {
		case s.refs[name] > 0:
			delete(s.waiting, name)
		case s.keepEarlier && attempt != s.attempt:
		case !s.awaitedLocked(s.waiting[name]):
			delete(s.waiting, name)
			names = append(names, name)
		}
	}
	return names
}

// awaitedLocked reports whether a checkpoint up to id is open.
func (s *SharedRefs) awaitedLocked(id int64) bool {
	for open := range s.open {
		if open <= id {
			return true
		}
	}
	return false
}

// knows reports whether a file is referred to, or is about to be deleted.
func (s *SharedRefs) knows(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, waits := s.waiting[name]
	return waits || s.refs[name] > 0
}
