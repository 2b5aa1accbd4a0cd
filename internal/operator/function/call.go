package function

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
)

// Call is the part of a stream.Ctx that has no type parameter.
type Call struct {
	// Time is that of the current record or timer, in milliseconds. Domain is that of the last timer.
	Time   int64
	Domain entry.Domain
	// Out is Op.Main.
	Out *stage.Emitter
	Op  *operator.Unkeyed

	// keyed is nil on a stream without keys. key is Instance.Key.
	keyed *operator.Keyed
	key   erased.Ref
	// ownFields has the states of the function if windowed is true, in which case the others belong to a window operator.
	ownFields []*entry.Field
	windowed  bool
	// mayVisit is true where EachKey is allowed.
	mayVisit bool
	// skipped counts the records for side outputs without a consumer, nil before the first.
	skipped *stage.Tally
}

func (c *Call) setKey(key erased.Ref) { c.keyed.Keys().Set(c.key, key) }

func (c *Call) clearKey() {
	if c.keyed != nil {
		c.keyed.Keys().Clear(c.key)
	}
}

var errEachKey = errors.New("EachKey can be called only in ProcessBroadcast of a function on a keyed stream, and calls cannot be nested")

// EachKey implements that method of stream.Ctx.
func (c *Call) EachKey(fn func() error) error {
	if !c.mayVisit {
		return errEachKey
	}
	c.mayVisit = false
	defer func() { c.mayVisit = true }()
	c.keyed.EndVisit()
	err := c.keyed.EachKey(func(key erased.Ref) error {
		c.setKey(key)
		return fn()
	})
	c.clearKey()
	return err
}

// Forget implements that method of stream.Ctx.
func (c *Call) Forget() error {
	switch {
	case c.keyed == nil || c.keyed.Cursor.P == nil:
		return cell.ErrNoKey
	case c.windowed:
		c.keyed.ClearFields(c.ownFields)
	default:
		c.keyed.ClearKey()
	}
	return nil
}

// Side returns the output of a tag for stream.EmitTo, or nil if the record is skipped.
// nilPointer is (*T)(nil) for the type T of the record.
func (c *Call) Side(tag string, nilPointer any) *stage.Emitter {
	out := c.Op.Sides[tag]
	if out == nil {
		failures := c.Op.Context.FailureOutput(tag)
		if failures == nil {
			c.skip(tag)
			return nil
		}
		out = failures.Emitter
	}
	if !out.Records().Is(nilPointer) {
		err := fmt.Errorf("operator %q emits %v to tag %q, whose consumer expects another type", c.Op.Context.Operator, reflect.TypeOf(nilPointer).Elem(), tag)
		c.Op.Context.Abort(err)
		panic(err)
	}
	return out
}

// skip reports a record for a side output that nothing consumes.
func (c *Call) skip(tag string) {
	if c.skipped == nil {
		c.skipped = c.Op.Context.Tally(health.NoConsumer)
	}
	c.skipped.Add(1, func() (string, string) {
		var key any
		if c.keyed != nil {
			key = c.keyed.Keys().Value(c.key)
		}
		return operator.DescribeRecord(c.Op.Context, key, c.Time),
			fmt.Sprintf("nothing consumes the side output %q; read it with stream.SideOutput", tag)
	})
}
