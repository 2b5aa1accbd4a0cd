// Package hybrid reads a chain of sources one after the other, as a single source. The typical use
// is to read a bounded history from files and then continue with a Kafka topic. It follows the
// model of Flink's FLIP-150.
//
// The next source starts when all readers have finished the current source. Its start position is
// either fixed when the job is built ([Then]), or determined at the switch ([ThenAt]) and then
// stored in checkpoints.
package hybrid

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
)

// Source is a chain of sources. It implements connector.Source.
type Source[T any] struct {
	abilities
	members []member[T]
}

type abilities = ability.Declaration

// New returns a chain that starts with first. first must be bounded unless it remains the only
// source.
func New[T any, S connector.Split, E any](first connector.Source[T, S, E]) *Source[T] {
	return Then(&Source[T]{}, first)
}

// Then returns a new chain with next appended to s. Every source but the last must be bounded.
func Then[T any, S connector.Split, E any](s *Source[T], next connector.Source[T, S, E]) *Source[T] {
	earlier, added := ability.Of(s), ability.Of(next)
	private := ability.Private{Warnings: slices.Concat(earlier.Warnings, added.Warnings), Invalid: errors.Join(earlier.Invalid, added.Invalid)}
	if use := earlier.Timestamps; len(s.members) == 0 || use == timestamps.Absent || use == timestamps.AbsentOrEmpty {
		private.Timestamps = added.Timestamps
	}
	return s.with(fixed[T]{eraseTypes(next)}, private)
}

// Switch describes a source whose start position is known only after the previous source has been
// read.
type Switch[T any, S connector.Split, E any] struct {
	// Position returns the start position of the source. It is called on a separate goroutine when
	// all earlier sources have been read, and may block. Later checkpoints store the result; if the
	// job fails before such a checkpoint completes, Position is called again.
	//
	// handed is the result of the previous enumerator's HandOver method, or nil if that enumerator
	// is not a [HandOverer]. If Position is nil, handed is the position.
	Position func(ctx context.Context, handed []byte) ([]byte, error)
	// Source creates the source that starts at position. It must return an equivalent source for
	// the same position. It is called for the enumerator and for each reader in every attempt, and
	// for each of the source's events that crosses processes. It must not block.
	Source func(position []byte) (connector.Source[T, S, E], error)
	// Endless must be true if and only if the source is unbounded. An unbounded source must be the
	// last in the chain.
	Endless bool
}

// HandOverer is an optional interface of an enumerator. HandOver is called when all its splits have
// been read, and returns the position at which the next source should start.
type HandOverer interface{ HandOver() ([]byte, error) }

// ThenAt is like [Then], but appends a source that is created at the switch.
func ThenAt[T any, S connector.Split, E any](s *Source[T], sw Switch[T, S, E]) *Source[T] {
	earlier := ability.Of(s)
	return s.with(switched[T, S, E]{sw}, ability.Private{Warnings: earlier.Warnings, Invalid: earlier.Invalid})
}

func (s *Source[T]) with(m member[T], private ability.Private) *Source[T] {
	chain := &Source[T]{members: append(s.members[:len(s.members):len(s.members)], m)}
	chain.abilities = ability.Declare(chain, private)
	return chain
}

// Bounded reports whether the last source is bounded.
func (s *Source[T]) Bounded() bool { return s.members[s.last()].bounded() }

func (s *Source[T]) last() int { return len(s.members) - 1 }

// CanRewind implements [connector.Rewinder]. It reports whether all sources can rewind. A source
// that is created at the switch is assumed to be able to.
func (s *Source[T]) CanRewind() bool {
	for _, m := range s.members {
		if !m.abilities().CanRewind() {
			return false
		}
	}
	return true
}

// MayReload implements [connector.Reloader] for the last source, unless that is created at the switch.
func (s *Source[T]) MayReload() bool {
	return s.members[s.last()].abilities().MayReload()
}

// ReportsBacklog implements [connector.BacklogReporter] for the last source. An endless source that is
// created at the switch is assumed to report its backlog. If it does not, a scheduled run fails at the switch.
func (s *Source[T]) ReportsBacklog() bool {
	return s.members[s.last()].abilities().ReportsBacklog()
}

// ReassignSplits implements [connector.SplitReassigner]. It returns true if any source reassigns
// its splits, or is created at the switch and therefore might. The splits of the other sources
// still go to the readers as they would without reassignment.
func (s *Source[T]) ReassignSplits() bool {
	for _, m := range s.members {
		if m.abilities().ReassignSplits() {
			return true
		}
	}
	return false
}

// InProcess implements [connector.ProcessBound]. It reports whether any source is bound to its
// process. A source that is created at the switch is assumed not to be.
func (s *Source[T]) InProcess() (reason string, ok bool) {
	for _, m := range s.members {
		if reason, ok = m.abilities().InProcess(); ok {
			return reason, true
		}
	}
	return "", false
}

// SplitCodec returns a codec for the splits of all sources.
func (s *Source[T]) SplitCodec() codec.Codec[Split] {
	return describingCodec[T]{renamedCodec[Split]{codec.JSON[Split](), "weir.hybrid.split"}, s}
}

// EnumeratorCodec returns the codec of the enumerator's state.
func (s *Source[T]) EnumeratorCodec() codec.Codec[Enumeration] {
	c := inputCodec{renamedCodec: renamedCodec[Enumeration]{codec.JSON[Enumeration](), "weir.hybrid.enumeration"}}
	for _, m := range s.members {
		c.members = append(c.members, m.input())
	}
	return c
}

// check returns a fatal error if any source but the last is unbounded.
func (s *Source[T]) check() error {
	var errs []error
	for i, m := range s.members[:s.last()] {
		if !m.bounded() {
			errs = append(errs, fmt.Errorf("source %d of %d never ends, so the next source would never start; make it bounded, or put it last", i+1, len(s.members)))
		}
	}
	if len(errs) > 0 {
		return connector.Fatal(fmt.Errorf("hybrid source: %w", errors.Join(errs...)))
	}
	return nil
}

// NewEnumerator creates the enumerator. It returns a fatal error if a source other than the last is
// unbounded, or if the restored state needs more sources than the chain has.
func (s *Source[T]) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	e := &enumerator[T]{
		source: s, ctx: ctx, state: Enumeration{Positions: make([][]byte, 1)},
		joined: map[int]bool{}, finished: map[int]bool{}, late: map[int][]Split{}, kept: map[string]bool{},
		greeted: map[int]func() error{},
	}
	if restored == nil {
		return e, nil
	}
	if n := restored.Member; n < 0 || n > s.last() || len(restored.Positions) != n+1 {
		return nil, errTooFewSources(n, len(s.members))
	}
	e.state = *restored
	for _, split := range restored.Late {
		to := e.nextRoundRobin()
		e.late[to] = append(e.late[to], split)
	}
	return e, nil
}

// NewReader creates the reader of one subtask.
func (s *Source[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	return &reader[T]{
		source: s, ctx: ctx, member: -1,
		waiting: map[int][]Split{}, isWaiting: map[string]bool{}, paused: map[string]bool{},
	}, nil
}

func errTooFewSources(member, members int) error {
	return connector.Fatal(fmt.Errorf("hybrid source: the snapshot is at source %d, but the chain has only %d; do not remove or reorder the sources of a chain", member+1, members))
}
