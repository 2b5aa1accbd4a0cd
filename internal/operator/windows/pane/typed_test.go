package pane

import (
	"reflect"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// typedConfig and typedStore give the tests a Config and a Store with the type of their accumulators.
type typedConfig[Acc any] struct {
	Name, Kind, Schema string
	Windows            window.Assigner
	Lateness           time.Duration
	Init               func(*Acc)
	Merge              func(acc, other *Acc) error
	Convert            func(stored codec.Format, kind string) (int, entry.Conversion, error)
}

type typedStore[Acc any] struct{ *Store }

func newTyped[Acc any](c typedConfig[Acc]) (*typedStore[Acc], error) {
	s, err := New(Config{
		Name: c.Name, Kind: c.Kind, Schema: c.Schema, Windows: windowkind.Assigner(c.Windows), Lateness: c.Lateness, Convert: c.Convert, Accumulator: reflect.TypeFor[Acc](),
		Init:  func(acc erased.Ref) { c.Init(erased.As[Acc](acc)) },
		Merge: func(acc, other erased.Ref) error { return c.Merge(erased.As[Acc](acc), erased.As[Acc](other)) },
	})
	return &typedStore[Acc]{s}, err
}

func (s *typedStore[Acc]) At(start int64) *Acc { return erased.As[Acc](s.Store.At(start)) }

func (s *typedStore[Acc]) Window(span window.Span) (*Acc, bool, error) {
	acc, ok, err := s.Store.Window(span)
	return erased.As[Acc](acc), ok, err
}

func (s *typedStore[Acc]) Each(span window.Span, fn func(int64, *Acc) error) error {
	return s.Store.Each(span, func(start int64, acc erased.Ref) error { return fn(start, erased.As[Acc](acc)) })
}
