package stage

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// A key function runs in the stage of the producer, but its failures belong to the keyed consumer. If
// the consumer diverts, the producer sends a record without a key under the zero key. The consumer's
// screen computes the key of such records again, and diverts those on which the function fails.

// consumer is the input of a node at the end of an edge that leaves the stage.
type consumer struct {
	// node is nil if the writer is used without a Connection.
	node *graph.Node
	port int
	// producer is the operator at the start of the edge.
	producer *Context
}

func (c *consumer) setConnection(edge Connection) {
	c.node = edge.Consumer
	c.port = edge.Port
	c.producer = edge.From
}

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
func (c *consumer) fail(b *Rows, i int, err error, divertible bool) error {
	if c.node == nil {
		return err
	}
	r := b.describe(i)
	r.Operator = c.node.ID
	r.Err = err
	return fmt.Errorf("operator %q: %w", c.node.ID, newRecordError(r, &c.node.Failures, divertible))
}

func keyFailure(err error) error { return fmt.Errorf("key function: %w", err) }

func keyText(key any) string { return printable.Line(fmt.Sprint(key)) }

// computeKeys fills w.keys. It also reports a missing event time for the consumer, because only this
// stage knows the position of the record.
func (w *hashWriter) computeKeys(b *Rows) error {
	diverts := w.diverts()
	keys := w.edge.layout.Keys
	// extract computes all remaining keys and moves w.at, so the loop repeats only after a record has failed.
	for w.at = 0; w.at < b.Len(); w.at++ {
		if err := CallUser(func() error { w.edge.extract(b, w.keys, &w.at); return nil }, !diverts); err != nil {
			if !diverts {
				return w.fail(b, w.at, keyFailure(err), causedByRecord(err))
			}
			keys.Clear(keys.At(w.keys, w.at))
		}
	}
	// A consumer that diverts checks the times in its screen. Without an origin, this stage knows no position to add.
	needsTime := w.node != nil && w.node.Failures.CheckTime != nil
	if diverts || b.Origin == nil || !needsTime {
		return nil
	}
	if i := slices.Index(b.Times, connector.NoTimestamp); i >= 0 {
		return w.fail(b, i, w.withKey(i, w.checkTime(connector.NoTimestamp)), true)
	}
	return nil
}

// withKey adds the key of the record i of the current batch to an error.
func (w *hashWriter) withKey(i int, err error) error {
	keys := w.edge.layout.Keys
	return fmt.Errorf("key %s: %w", w.producer.ShowKey(keys.Value(keys.At(w.keys, i))), err)
}

// screenedEdge is an EdgeFactory whose consumer needs a screen in front of its receiver if it diverts.
type screenedEdge interface {
	// screen returns a receiver for a port of n that passes only the good records to r.
	screen(c *Context, n *graph.Node, port int, r *Receiver) *Receiver
}

func (e *HashEdge) screen(c *Context, n *graph.Node, port int, r *Receiver) *Receiver {
	s := &screen{consumer: consumer{node: n, port: port}, context: c, edge: e, to: r}
	// The producer has checked the records of a partial aggregate.
	return &Receiver{Receive: s.receive, Partials: func(b *Rows) error { return r.Partials(b) }}
}

// screen diverts the records that fail a check before a keyed operator changes any state for them.
type screen struct {
	consumer
	context *Context
	edge    *HashEdge
	to      *Receiver
}

var errUnstableKey = errors.New("the key function has failed or returned the zero key at first, and then returned another key; make it deterministic")

// receive removes the bad records in place, because the task owns b.
func (s *screen) receive(b *Rows) error {
	records := b.Layout.Records
	keys := b.Layout.Keys
	good := 0
	for i := range b.Len() {
		hasKey := false
		err := CallUser(func() error { return s.check(b, i, &hasKey) }, false)
		if err == nil {
			if good < i {
				records.Set(b.Val(good), b.Val(i))
				keys.Set(b.Key(good), b.Key(i))
				b.Times[good] = b.Times[i]
				b.Hashes[good] = b.Hashes[i]
			}
			good++
			continue
		}
		r := b.describe(i)
		r.Err = keyFailure(err)
		if hasKey {
			r.Key = keyText(keys.Value(b.Key(i)))
			r.Err = err
		}
		// An unstable key is a fault of the function and not of the record, so it fails the job.
		if !errors.Is(err, errUnstableKey) && s.context.CausedByRecord(err) {
			err = s.context.Divert(r)
		}
		if err != nil {
			return s.fail(b, i, err, false)
		}
		// The operator counts only the records that reach it.
		s.context.Metrics.RecordsIn.Add(1)
	}
	if bad := b.Len() - good; bad > 0 {
		records.ClearRange(b.Vals, good, good+bad)
		keys.ClearRange(b.Keys, good, good+bad)
		b.Vals.Len = good
		b.Keys.Len = good
		b.Times = b.Times[:good]
		b.Hashes = b.Hashes[:good]
	}
	if good == 0 {
		return nil
	}
	return s.to.Receive(b)
}

// check returns the error of the record i. It sets *hasKey once the key is known to be valid.
func (s *screen) check(b *Rows, i int, hasKey *bool) error {
	if !s.edge.confirmZero(b.Key(i), b.Val(i)) {
		return errUnstableKey
	}
	*hasKey = true
	if err := s.checkTime(b.Times[i]); err != nil {
		return err
	}
	// A request to forget a key may have only that key, and the operator's functions never see it.
	if isRequest := s.node.Forgets[s.input()]; isRequest != nil && isRequest(b.Val(i)) {
		return nil
	}
	if check := s.context.Failures.Checks[s.input()]; check.Run != nil {
		return check.Run(b.Val(i))
	}
	return nil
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
	return slices.ContainsFunc(c.Failures.Checks[:], func(check graph.Check) bool {
		return check.Run != nil && check.Records == record.Type().Elem() &&
			CallUser(func() error { return check.Run(erased.RefOf(record)) }, false) != nil
	})
}
