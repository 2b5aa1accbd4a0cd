package jobcontext

import (
	"sync/atomic"
	"time"
)

// SourceStart holds the values for an enumerator that begins without stored positions.
type SourceStart struct {
	// Resolved is the source's part of the memory of the run.
	Resolved ResolvedStarts
	// OnRestart is the job's rule for a restart without stored positions.
	OnRestart RestartRule
	// NoProgress is true if the job has restored no snapshot, or has only ever taken early checkpoints. A source that no
	// longer reads any of its stored inputs then applies its start position: its first deployment has named wrong ones.
	NoProgress bool
	// CheckpointStart requests an early checkpoint, which stores a start position that the enumerator has just
	// resolved. It does nothing in a job without periodic checkpoints.
	CheckpointStart func()
}

// StartTime is the time of --start-at for one source, less the disorder of its records.
type StartTime struct {
	At   time.Time
	used atomic.Bool
}

// Ignored reports whether the source has not called Use.
func (s *StartTime) Ignored() bool { return !s.used.Load() }

// Use returns the time at which a source without stored positions must begin. A source that can begin at
// a time calls it when it creates its enumerator. If s is nil, the source keeps its own start.
func (s *StartTime) Use() (at time.Time, ok bool) {
	if s == nil {
		return time.Time{}, false
	}
	s.used.Store(true)
	return s.At, true
}

// StartPosition describes the start position that the job's code gave a source at its first start.
// Snapshots store the text. It is safe for concurrent use. A nil StartPosition is always unknown.
type StartPosition struct{ text atomic.Value }

// Set replaces the text.
func (p *StartPosition) Set(text string) {
	if p != nil {
		p.text.Store(text)
	}
}

// Get returns the text, or "" if the position is unknown.
func (p *StartPosition) Get() string {
	if p == nil {
		return ""
	}
	text, _ := p.text.Load().(string)
	return text
}
