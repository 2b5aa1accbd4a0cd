package liveread

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
)

// Target is an operator whose state can be read. Only ended changes once the job is built.
type Target struct {
	*Router

	// sortable is nil unless the operator is a served table. ended is the argument of SetEnded.
	sortable *keygroup.Sortable
	ended    atomic.Bool

	// states has the type of each readable state.
	states  map[string]reflect.Type
	keyType reflect.Type
	// hasher is a keygroup.Hasher of keyType.
	hasher any
	// keyFormat is the encoding that decodeKey reads. hashKey takes a key of keyType.
	keyFormat codec.Format
	decodeKey func(encoded []byte) (any, error)
	hashKey   func(key any) uint32
}

// NewTarget returns the target of an operator with keys of type K, or nil if no field can be read.
func NewTarget[K comparable](fields []*entry.Field) *Target {
	hasher, hashErr := keygroup.NewHasher[K]()
	encoding, err := keygroup.NewEncoding[K]()
	states := readable(fields)
	if len(states) == 0 || hashErr != nil || err != nil { // KeyBy reports the errors.
		return nil
	}
	t := &Target{Router: &Router{}, states: states, keyType: reflect.TypeFor[K](), hasher: hasher, keyFormat: encoding.Format()}
	t.decodeKey = func(encoded []byte) (any, error) { return encoding.Decode(encoded) }
	t.hashKey = func(key any) uint32 { return hasher.Hash(key.(K)) }
	return t
}

func readable(fields []*entry.Field) map[string]reflect.Type {
	states := map[string]reflect.Type{}
	for _, f := range fields {
		if f.Decode != nil {
			states[f.Name] = f.Result
		}
	}
	return states
}

// Factory is an operator factory that may have a Target.
type Factory interface{ ReadTarget() *Target }

// TargetOf returns the target of a node, or nil. The contents of windows cannot be read.
func TargetOf(n *graph.Node) *Target {
	if f, ok := n.Body.(Factory); ok && n.Windows == nil {
		return f.ReadTarget()
	}
	return nil
}

// Find returns the target of an operator.
func Find(p *graph.Plan, operator string) (*Target, error) {
	var others []string
	for _, s := range p.Stages { // An operator with a target heads its stage.
		if t := TargetOf(s.Head()); t != nil && s.ID == operator {
			return t, nil
		} else if t != nil {
			others = append(others, s.ID)
		}
	}
	return nil, fmt.Errorf("the job has no operator %s with readable keyed state; the readable operators are %q", printable.Excerpt(operator), others)
}

// States returns the sorted names of the readable states.
func (t *Target) States() []string {
	return slices.Sorted(maps.Keys(t.states))
}

// CheckState returns an error unless a state can be read.
func (t *Target) CheckState(name string) error {
	if t.states[name] == nil {
		return fmt.Errorf("the operator has no readable state %s; its readable states are %q", printable.Excerpt(name), t.States())
	}
	return nil
}

// itemsOf checks the types of a read. A nil target is that of a job that is not built yet.
func itemsOf[V any, K comparable](t *Target, state string, keys ...K) ([]Item, error) {
	if t == nil {
		return nil, errNotRunning
	}
	if err := t.CheckState(state); err != nil {
		return nil, err
	}
	hasher, ok := t.hasher.(keygroup.Hasher[K])
	if want := reflect.TypeFor[V](); !ok || want != t.states[state] {
		return nil, fmt.Errorf("state %q has keys of type %v and is read as %v, but the call has the types %v and %v",
			state, t.keyType, t.states[state], reflect.TypeFor[K](), want)
	}
	items := make([]Item, len(keys))
	for i, key := range keys {
		items[i] = Item{Key: key, Hash: hasher.Hash(key), State: state}
	}
	return items, nil
}

// readOnce reads for a caller in Go, who owns the values and their memory from then on.
func readOnce(ctx context.Context, read func(context.Context, *Claim, []Item) ([]any, error), items []Item) ([]any, error) {
	var c Claim
	defer c.Release()
	return read(ctx, &c, items)
}

// Get is Target.Current with types.
func Get[V any, K comparable](ctx context.Context, t *Target, state string, key K) (v V, found bool, err error) {
	items, err := itemsOf[V](t, state, key)
	if err != nil {
		return v, false, err
	}
	values, err := readOnce(ctx, t.Current, items)
	if err == nil {
		v, found = values[0].(V)
	}
	return v, found, err
}

// GetCommitted is Router.Committed with types. The result has the keys that have a value.
func GetCommitted[V any, K comparable](ctx context.Context, t *Target, state string, keys []K) (map[K]V, error) {
	items, err := itemsOf[V](t, state, keys...)
	if err != nil {
		return nil, err
	}
	values, err := readOnce(ctx, t.Committed, items)
	if err != nil {
		return nil, err
	}
	found := map[K]V{}
	for i, value := range values {
		if v, ok := value.(V); ok {
			found[keys[i]] = v
		}
	}
	return found, nil
}
