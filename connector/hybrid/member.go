package hybrid

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/contract/misuse"
)

// member is one source of a chain, with its split and state types erased.
type member[T any] interface {
	bounded() bool
	abilities() ability.Set
	input() ability.Input
	// position determines the start position of the source.
	position(ctx context.Context, handed []byte) ([]byte, error)
	open(position []byte) (openedSource[T], error)
	// describe returns the read position of a split in human-readable form.
	describe(s Split) string
}

// openedSource is a member whose start position is known.
type openedSource[T any] interface {
	// enumerator creates the enumerator, and restores it from state unless state is nil.
	enumerator(ctx *innerContext, state *State) (memberEnumerator, error)
	abilities() ability.Set
	reader(ctx connector.ReaderContext, b beginEvent) (memberReader[T], error)
}

// memberEnumerator is the enumerator of a member.
type memberEnumerator interface {
	Start() error
	AddReader(subtask int) error
	HandleSplitRequest(subtask int, host string) error
	HandleSourceEvent(subtask int, event any) error
	CheckpointComplete(checkpoint int64) error
	connector.RetentionListener
	Close() error

	addSplitsBack(splits []Split, subtask int) error
	snapshot(checkpoint int64) (*State, error)
	handOver() ([]byte, error)
}

// memberReader is the reader of a member in one subtask.
type memberReader[T any] interface {
	Start() error
	Poll(out *connector.Output[T]) (connector.Status, error)
	NoMoreSplits() error
	HandleEvent(event any) error
	CheckpointComplete(checkpoint int64) error
	PauseSplits(pause, resume []string) error
	Close() error
	connector.CatchUpReporter
	connector.LoadReporter

	addSplits(splits []Split) error
	snapshot(checkpoint int64) ([]Split, error)
}

// typed adapts a connector.Source to the interfaces with erased types.
type typed[T any, S connector.Split, E any] struct{ connector.Source[T, S, E] }

// fixed is a member whose start position was set when the job was built.
type fixed[T any] struct{ source anySource[T] }

type anySource[T any] interface {
	openedSource[T]
	Bounded() bool
	input() ability.Input
	describe(s Split) string
}

func eraseTypes[T any, S connector.Split, E any](s connector.Source[T, S, E]) anySource[T] {
	return typed[T, S, E]{s}
}

func (f fixed[T]) bounded() bool                                  { return f.source.Bounded() }
func (f fixed[T]) abilities() ability.Set                         { return f.source.abilities() }
func (f fixed[T]) input() ability.Input                           { return f.source.input() }
func (fixed[T]) position(context.Context, []byte) ([]byte, error) { return nil, nil }
func (f fixed[T]) open([]byte) (openedSource[T], error)           { return f.source, nil }
func (f fixed[T]) describe(s Split) string                        { return f.source.describe(s) }

func (s typed[T, S, E]) abilities() ability.Set { return ability.Of(s.Source) }

func (s typed[T, S, E]) input() ability.Input { return ability.InputOf(s.EnumeratorCodec()) }

func (s typed[T, S, E]) describe(split Split) string { return position(s.SplitCodec(), split) }

// switched is a member that is created at the switch.
type switched[T any, S connector.Split, E any] struct{ Switch[T, S, E] }

func (s switched[T, S, E]) bounded() bool { return !s.Endless }

// abilities cannot ask the source, which does not exist before the switch. Restored splits therefore go to the
// enumerator, which asks the source then. It also checks then that an endless source reports its backlog.
func (s switched[T, S, E]) abilities() ability.Set {
	assumed := ability.Of(nil)
	assumed.ReassignSplits = func() bool { return true }
	assumed.ReportsBacklog = func() bool { return s.Endless }
	return assumed
}

func (switched[T, S, E]) input() ability.Input { return ability.InputOf(nil) }

// describe names only the format, because the source does not exist yet.
func (s switched[T, S, E]) describe(split Split) string { return "as a " + split.Format }

func (s switched[T, S, E]) position(ctx context.Context, handed []byte) ([]byte, error) {
	if s.Position == nil {
		return handed, nil
	}
	return s.Position(ctx, handed)
}

func (s switched[T, S, E]) open(position []byte) (openedSource[T], error) {
	if s.Switch.Source == nil {
		return nil, connector.Fatal(fmt.Errorf("its Switch has no Source function"))
	}
	src, err := s.Switch.Source(position)
	if err != nil {
		return nil, err
	}
	if src.Bounded() == s.Endless {
		return nil, connector.Fatal(fmt.Errorf("the source created at the switch has Bounded() = %t, which contradicts Switch.Endless = %t", src.Bounded(), s.Endless))
	}
	return eraseTypes(src), nil
}

func (s typed[T, S, E]) enumerator(ctx *innerContext, state *State) (memberEnumerator, error) {
	var from *E
	if state != nil {
		if now := s.EnumeratorCodec().Format().ID; now != state.Format {
			return nil, connector.Fatal(fmt.Errorf("its enumerator's state is stored in format %s, but the source uses %s; do not reorder the sources of a chain", state.Format, now))
		}
		if state.Schema+state.SplitSchema == "" && avroSchema(s.EnumeratorCodec().Format())+avroSchema(s.SplitCodec().Format()) != "" {
			ctx.Logger().Warn("the snapshot has no schema for the splits and the enumerator of a chained source, so their types cannot be checked; change them only after the next snapshot")
		}
		warnOfLoss(ctx.Logger(), s.EnumeratorCodec(), state.Schema)
		warnOfLoss(ctx.Logger(), s.SplitCodec(), state.SplitSchema)
		v, err := decodeStored(s.EnumeratorCodec(), state.Schema, state.Data)
		if err != nil {
			return nil, err
		}
		from = &v
	}
	inner, err := s.NewEnumerator(typedContext[S]{ctx, s.SplitCodec()}, from)
	if err != nil {
		return nil, err
	}
	return typedEnumerator[T, S, E]{inner, s, ctx}, nil
}

type typedEnumerator[T any, S connector.Split, E any] struct {
	connector.Enumerator[S, E]
	source typed[T, S, E]
	ctx    *innerContext
}

func (e typedEnumerator[T, S, E]) addSplitsBack(splits []Split, subtask int) error {
	own, err := decode(e.source.SplitCodec(), splits)
	if err != nil {
		return err
	}
	return e.AddSplitsBack(own, subtask)
}

func (e typedEnumerator[T, S, E]) snapshot(checkpoint int64) (*State, error) {
	v, err := e.Snapshot(checkpoint)
	if err != nil {
		return nil, err
	}
	c := e.source.EnumeratorCodec()
	data, err := c.Append(nil, v)
	if err == nil {
		misuse.Warn(e.ctx.Context(), misuse.DroppedEnumeration(c, v, data))
	}
	return &State{c.Format().ID, data, avroSchema(c.Format()), avroSchema(e.source.SplitCodec().Format())}, err
}

func (e typedEnumerator[T, S, E]) OldestRetained(checkpoint int64) error {
	if l, ok := e.Enumerator.(connector.RetentionListener); ok {
		return l.OldestRetained(checkpoint)
	}
	return nil
}

func (e typedEnumerator[T, S, E]) handOver() ([]byte, error) {
	if h, ok := e.Enumerator.(HandOverer); ok {
		return h.HandOver()
	}
	return nil, nil
}

func (s typed[T, S, E]) reader(ctx connector.ReaderContext, b beginEvent) (memberReader[T], error) {
	inner, err := s.NewReader(ctx)
	if err != nil {
		return nil, err
	}
	return typedReader[T, S, E]{inner, s, b, ctx}, nil
}

type typedReader[T any, S connector.Split, E any] struct {
	connector.Reader[T, S]
	source typed[T, S, E]
	begin  beginEvent
	ctx    connector.ReaderContext
}

func (r typedReader[T, S, E]) InitialBacklog() (records int64, ok bool) {
	return connector.InitialBacklog(r.Reader)
}

func (r typedReader[T, S, E]) CaughtUp(split string) (time.Time, bool) {
	return connector.CaughtUp(r.Reader, split)
}

func (r typedReader[T, S, E]) addSplits(splits []Split) error {
	own, err := decode(r.source.SplitCodec(), splits)
	if err != nil {
		return err
	}
	return r.AddSplits(own)
}

func (r typedReader[T, S, E]) snapshot(checkpoint int64) ([]Split, error) {
	own, err := r.Snapshot(checkpoint)
	if err != nil {
		return nil, err
	}
	c := r.source.SplitCodec()
	splits, err := encode(r.begin.member, r.begin.position, c, own)
	if err != nil {
		return nil, err
	}
	encoded := func(i int) []byte { return splits[i].Data }
	misuse.Warn(r.ctx.Context(), misuse.DroppedPosition(c, own, encoded, checkpoint))
	return splits, nil
}
