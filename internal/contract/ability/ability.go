// Package ability is the one place that probes the optional interfaces of a source, and that has their defaults.
//
// A new ability needs a field of [Set], a method in each wrapper (ratelimit and hybrid), and a row in
// docs/reference/connector-contracts.md. A test of package hybrid fails until both wrappers preserve the field.
package ability

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
)

// Set holds the abilities of a source. Only Warnings and Invalid can be nil. Of a sink, only these two, InProcess and
// Timestamps apply.
//
// The fields are the source's methods and not their results, because an answer can change while the job is built, and
// a caller that needs one answer must not run the user's code for the others.
type Set struct {
	// CanRewind is that of connector.Rewinder. The default is true, and that of the other functions is false.
	CanRewind func() bool
	// ReassignSplits is that of connector.SplitReassigner.
	ReassignSplits func() bool
	// MayReload is that of connector.Reloader.
	MayReload func() bool
	// ReportsBacklog is that of connector.BacklogReporter.
	ReportsBacklog func() bool
	// InProcess is that of connector.ProcessBound.
	InProcess func() (reason string, ok bool)
	// Events returns errors that wrap errors.ErrUnsupported by default.
	Events connector.EventCodec
	// Timestamps is timestamps.Unknown by default.
	Timestamps timestamps.Use
	// Warnings is that of Private. They become build warnings.
	Warnings []string
	// Invalid is that of Private. It becomes an error of the build.
	Invalid error
}

// Of returns the abilities of a source, or the defaults if source is nil. It runs no code of the user.
func Of(source any) Set {
	private := privateOf(source)
	s := Set{
		CanRewind:      func() bool { return true },
		ReassignSplits: func() bool { return private.ReassignSplits },
		MayReload:      func() bool { return false },
		ReportsBacklog: func() bool { return false },
		InProcess:      func() (string, bool) { return "", false },
		Events:         noEventCodec{source},
		Timestamps:     private.Timestamps,
		Warnings:       private.Warnings,
		Invalid:        private.Invalid,
	}
	if r, ok := source.(connector.Rewinder); ok {
		s.CanRewind = r.CanRewind
	}
	if r, ok := source.(connector.SplitReassigner); ok {
		s.ReassignSplits = r.ReassignSplits
	}
	if r, ok := source.(connector.Reloader); ok {
		s.MayReload = r.MayReload
	}
	if r, ok := source.(connector.BacklogReporter); ok {
		s.ReportsBacklog = r.ReportsBacklog
	}
	if b, ok := source.(connector.ProcessBound); ok {
		s.InProcess = b.InProcess
	}
	if c, ok := source.(connector.EventCodec); ok {
		s.Events = c
	}
	return s
}

type noEventCodec struct{ source any }

func (c noEventCodec) AppendEvent(dst []byte, _ any) ([]byte, error) { return dst, c.err() }
func (c noEventCodec) DecodeEvent([]byte) (any, error)               { return nil, c.err() }

func (c noEventCodec) err() error {
	return fmt.Errorf("%T has no EventCodec: %w", c.source, errors.ErrUnsupported)
}
