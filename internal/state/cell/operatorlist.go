package cell

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/snapshot"
)

type operatorList struct {
	name       string
	kind       snapshot.ListKind
	repr       Representation
	migrations Migrations
	items      erased.Slice
}

// NewOperatorList declares a list and returns the address of its elements.
func NewOperatorList(r *Registry, name string, kind snapshot.ListKind, typ *anycodec.Type, o Options) *erased.Slice {
	repr, err := r.OperatorRepresentation(typ, o)
	l := &operatorList{name: name, kind: kind, repr: repr, migrations: o.Migrations}
	r.DeclareOperatorState(name, l, err)
	return &l.items
}

func (l *operatorList) Describe() snapshot.ListState {
	return snapshot.ListState{Name: l.name, Kind: l.kind, Format: l.repr.Place.Format}
}

func (l *operatorList) Encode() ([][]byte, error) {
	items := make([][]byte, 0, l.items.Len)
	for i := range l.items.Len {
		v := l.repr.Type.At(l.items, i)
		if l.repr.nilable && IsNil(l.repr.Type.Reflect, v) {
			return nil, fmt.Errorf("element %d: %w", i, ErrNil)
		}
		b, err := l.repr.Codec.Append(nil, v)
		if err != nil {
			return nil, fmt.Errorf("encode element %d: %w", i, err)
		}
		items = append(items, b)
	}
	return items, nil
}

func (l *operatorList) ValueType() reflect.Type { return l.repr.Place.Type }

func (l *operatorList) Check(_, value codec.Format) ([]change.Note, error) {
	conv, err := l.repr.From(value, l.migrations)
	return conv.Notes, err
}

func (l *operatorList) Decode(stored snapshot.ListState) error {
	conv, err := l.repr.From(stored.Format, l.migrations)
	if err != nil {
		return err
	}
	l.items = l.repr.Type.Make(len(stored.Items))
	for i, b := range stored.Items {
		l.items.Len++
		if err := l.repr.DecodeStored(conv, b, l.repr.Type.At(l.items, i)); err != nil {
			return fmt.Errorf("decode element %d: %w", i, err)
		}
	}
	return nil
}
