package function

import (
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// unkeyedOp runs a function on streams without keys.
type unkeyedOp struct {
	operator.Unkeyed
	f function
}

func (o *unkeyedOp) DeclareStates(*state.Registry) (operator.States, error) {
	o.In[0].Receive, o.In[1].Receive = o.receive, o.f.receiveBroadcast
	return o.f.declare(&o.Unkeyed)
}

func (o *unkeyedOp) Open(c *stage.Context) error {
	if err := o.Unkeyed.Open(c); err != nil {
		return err
	}
	return o.f.initialize()
}

func (o *unkeyedOp) receive(rows *stage.Rows) error {
	return o.EachRecord(rows, func(i int) error {
		o.f.Call.Time = rows.Times[i]
		return o.f.In[0].Record(rows.Val(i))
	})
}

func (o *unkeyedOp) PrepareSnapshot(*stage.Barrier) error { return o.f.prepareSnapshot() }
func (o *unkeyedOp) EndInput() error                      { return o.f.endInput() }
func (o *unkeyedOp) Close() error                         { return o.f.close() }

func (o *unkeyedOp) Snapshot(*stage.Barrier) (stage.Part, error) {
	lists, err := o.f.snapshotLists()
	part := stage.Part{Unkeyed: snapshot.Unkeyed{Lists: lists}}
	o.StoreVisibleWatermark(&part)
	return part, err
}

// keyedOp runs a function whose first input is keyed.
type keyedOp struct {
	operator.Keyed
	f function
}

func (o *keyedOp) DeclareStates(*state.Registry) (operator.States, error) {
	o.OnTimer, o.TimerLimit = o.onTimer, o.f.spec.timerLimit
	for i := range o.In {
		o.In[i].Receive = func(rows *stage.Rows) error { return o.receive(&o.f.In[i], rows) }
	}
	if o.f.spec.broadcast {
		o.In[1].Receive = o.f.receiveBroadcast
	}
	return o.f.declare(&o.Unkeyed)
}

func (o *keyedOp) Open(c *stage.Context) error {
	if err := o.Keyed.Open(c); err != nil {
		return err
	}
	o.f.Call.keyed = &o.Keyed
	return o.f.initialize()
}

func (o *keyedOp) receive(m *Method, rows *stage.Rows) (err error) {
	if err := o.BeginBatch(rows, rows.Times); err != nil {
		return err
	}
	o.ShowRecords(rows)
	if o.Context.Diverts() {
		err = o.tryEach(m, rows)
	} else {
		o.Context.Current.InTry = true
		err = m.Batch(&o.Keyed, rows)
	}
	if err != nil {
		return o.FailKey(err)
	}
	o.Context.Current.InTry = false
	o.EndBatch()
	return o.Main.Err()
}

// tryEach is Method.Batch for an operator that diverts.
func (o *keyedOp) tryEach(m *Method, rows *stage.Rows) error {
	for i, ts := range rows.Times {
		o.Tick(i)
		o.Seek(i)
		o.f.Call.setKey(rows.Key(i))
		o.f.Call.Time = ts
		if err := o.Context.Try(func() error { return m.Record(rows.Val(i)) }); err != nil {
			return err
		}
	}
	return nil
}

func (o *keyedOp) onTimer(key erased.Ref, domain entry.Domain, at int64) error {
	call := o.f.Call
	call.setKey(key)
	call.Time, call.Domain = at, domain
	if err := o.Context.Try(func() error { return o.f.OnTimer(time.UnixMilli(at).UTC()) }); err != nil {
		return o.FailKey(err)
	}
	return nil
}

func (o *keyedOp) PrepareSnapshot(*stage.Barrier) error { return o.f.prepareSnapshot() }
func (o *keyedOp) Close() error                         { return o.CloseAfter(o.f.close) }

func (o *keyedOp) Snapshot(b *stage.Barrier) (stage.Part, error) {
	lists, err := o.f.snapshotLists()
	if err != nil {
		return stage.Part{}, err
	}
	part, err := o.Keyed.Snapshot(b)
	part.Lists = lists
	o.StoreVisibleWatermark(&part)
	return part, err
}

func (o *keyedOp) EndInput() error {
	if err := o.Keyed.EndInput(); err != nil {
		return err
	}
	return o.f.endInput()
}
