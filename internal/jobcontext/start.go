package jobcontext

import (
	"context"
	"sync/atomic"
	"time"
)

// StartTime is the time of --start-at for one source, less the disorder of its records.
type StartTime struct {
	At   time.Time
	used atomic.Bool
}

// Ignored reports whether the source has not called UseStartTime.
func (s *StartTime) Ignored() bool { return !s.used.Load() }

type startTimeKey struct{}

// WithStartTime returns the context of an enumerator. If s is nil, the source keeps its own start.
func WithStartTime(ctx context.Context, s *StartTime) context.Context {
	return context.WithValue(ctx, startTimeKey{}, s)
}

// UseStartTime returns the time at which a source without stored positions must begin. A source that
// can begin at a time calls it when it creates its enumerator.
func UseStartTime(ctx context.Context) (at time.Time, ok bool) {
	s, _ := ctx.Value(startTimeKey{}).(*StartTime)
	if s == nil {
		return time.Time{}, false
	}
	s.used.Store(true)
	return s.At, true
}

// StartPosition describes the start position that the job's code gave a source at its first start.
// Snapshots store the text. It is safe for concurrent use.
type StartPosition struct{ text atomic.Value }

// Set replaces the text.
func (p *StartPosition) Set(text string) { p.text.Store(text) }

// Get returns the text, or "" if the position is unknown.
func (p *StartPosition) Get() string {
	text, _ := p.text.Load().(string)
	return text
}

type startPositionKey struct{}

// WithStartPosition returns the context of an enumerator.
func WithStartPosition(ctx context.Context, p *StartPosition) context.Context {
	return context.WithValue(ctx, startPositionKey{}, p)
}

// StartPositionFrom returns the value of WithStartPosition, or an unknown position outside a job.
func StartPositionFrom(ctx context.Context) *StartPosition {
	if p, ok := ctx.Value(startPositionKey{}).(*StartPosition); ok {
		return p
	}
	return new(StartPosition)
}
