package stage

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/graph"
)

// A key function runs in the stage of the producer, but its failures belong to the keyed consumer. If
// the consumer diverts, the producer sends a record without a key under the zero key. The consumer's
// screen computes the key of such records again, and diverts those on which the function fails.

// consumer is the input of a node at the end of an edge that leaves the stage.
type consumer struct {
	// node is nil if the writer is used without a Connection.
	node *graph.Node
	port int
}

func (c *consumer) setConnection(edge Connection) { c.node, c.port = edge.Consumer, edge.Port }

func (c *consumer) diverts() bool { return c.node != nil && c.node.Failures.Diverts() }

// input returns 0 or 1.
func (c *consumer) input() int {
	if c.node.Inputs[c.port].Second {
		return 1
	}
	return 0
}

// checkTime returns the consumer's error for a record with an event time.
func (c *consumer) checkTime(millis int64) error {
	if c.node.Failures.CheckTime == nil {
		return nil
	}
	return c.node.Failures.CheckTime(c.input(), millis)
}

// fail returns the consumer's error for the record i of b.
func (c *consumer) fail(b Records, i int, err error, divertible bool) error {
	if c.node == nil {
		return err
	}
	r := b.describe(i)
	r.Operator, r.Err = c.node.ID, err
	return fmt.Errorf("operator %q: %w", c.node.ID, newRecordError(r, &c.node.Failures, divertible))
}

func keyFailure(err error) error { return fmt.Errorf("key function: %w", err) }

func keyText(key any) string { return printable.Line(fmt.Sprint(key)) }

// computeKeys fills w.keys. It also reports a missing event time for the consumer, because only this
// stage knows the position of the record.
func (w *hashWriter[K, T]) computeKeys(b *Rows[T]) error {
	diverts := w.diverts()
	for at := 0; at < len(b.Vals); at++ {
		if err := CallUser(func() error { w.extractKeys(b.Vals, &at); return nil }, !diverts); err != nil {
			if !diverts {
				return w.fail(b, at, keyFailure(err), causedByRecord(err))
			}
			clear(w.keys[at : at+1])
		}
	}
	if diverts || b.Origin == nil || w.node == nil || w.node.Failures.CheckTime == nil {
		return nil
	}
	if i := slices.Index(b.Times, connector.NoTimestamp); i >= 0 {
		return w.fail(b, i, fmt.Errorf("key %s: %w", printable.Value(w.keys[i]), w.checkTime(connector.NoTimestamp)), true)
	}
	return nil
}

// ScreenedEdge is an EdgeFactory whose consumer needs a screen in front of its receiver if it diverts.
type ScreenedEdge interface {
	// Screen returns a receiver for a port of n that passes only the good records to receiver.
	Screen(c *Context, n *graph.Node, port int, receiver any) any
}

// Screen implements ScreenedEdge.
func (e HashEdge[K, T]) Screen(c *Context, n *graph.Node, port int, receiver any) any {
	return &screen[K, T]{consumer: consumer{n, port}, context: c, key: e.Key, to: receiver.(KeyedReceiver[K, T])}
}

// screen diverts the records that fail a check before a keyed operator changes any state for them.
type screen[K comparable, T any] struct {
	consumer
	context *Context
	key     func(T) K
	to      KeyedReceiver[K, T]
}

// Partials implements PartialInput. The producer has checked the records of a partial aggregate.
func (s *screen[K, T]) Partials() any { return s.to.(PartialInput).Partials() }

var errUnstableKey = errors.New("the key function has failed or returned the zero key at first, and then returned another key; make it deterministic")

// ReceiveKeyed implements KeyedReceiver. The task owns b, so the bad records are removed in place.
func (s *screen[K, T]) ReceiveKeyed(b *KeyedRows[K, T]) error {
	good := 0
	for i := range b.Vals {
		hasKey := false
		err := CallUser(func() error { return s.check(b, i, &hasKey) }, false)
		if err == nil {
			b.Vals[good], b.Times[good], b.Keys[good], b.Hashes[good] = b.Vals[i], b.Times[i], b.Keys[i], b.Hashes[i]
			good++
			continue
		}
		r := b.describe(i)
		if r.Err = keyFailure(err); hasKey {
			r.Key, r.Err = keyText(b.Keys[i]), err
		}
		if !errors.Is(err, errUnstableKey) && s.context.CausedByRecord(err) {
			err = s.context.Divert(r)
		}
		if err != nil {
			return s.fail(b, i, err, false)
		}
		s.context.Metrics.RecordsIn.Add(1)
	}
	clear(b.Vals[good:])
	clear(b.Keys[good:])
	b.Vals, b.Times, b.Keys, b.Hashes = b.Vals[:good], b.Times[:good], b.Keys[:good], b.Hashes[:good]
	if good == 0 {
		return nil
	}
	return s.to.ReceiveKeyed(b)
}

// check returns the error of the record i. It sets *hasKey once the key is known to be valid.
func (s *screen[K, T]) check(b *KeyedRows[K, T], i int, hasKey *bool) error {
	var zero K
	if b.Keys[i] == zero && s.key(b.Vals[i]) != zero {
		return errUnstableKey
	}
	*hasKey = true
	err := s.checkTime(b.Times[i])
	if check, ok := s.context.Failures.Checks[s.input()].(func(*T) error); ok && err == nil {
		return check(&b.Vals[i])
	}
	return err
}

// failsScreen reports whether a screen would divert r, on which the operator has failed.
func (c *Context) failsScreen(r BadRecord) bool {
	if r.timer {
		return false
	}
	defer func() { _ = recover() }() // A screen does not divert after a panic of the engine.
	if check := c.Failures.CheckTime; check != nil && check(0, r.EventTime) != nil {
		return true
	}
	record := reflect.ValueOf(r.Value)
	return slices.ContainsFunc(c.Failures.Checks[:], func(check any) bool {
		return check != nil && reflect.TypeOf(check).In(0) == record.Type() && CallUser(func() error {
			err, _ := reflect.ValueOf(check).Call([]reflect.Value{record})[0].Interface().(error)
			return err
		}, false) != nil
	})
}
