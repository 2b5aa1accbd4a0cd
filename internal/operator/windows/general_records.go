package windows

import (
	"cmp"
	"reflect"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/windows/general"
	"github.com/weirstream/weir/window"
)

// records is the general.Contents of an operator that stores records. While a window fires, it describes
// that window.
type records struct {
	general.Buffers
	op     *generalOp
	inputs []*general.Records
	fire   func() error

	firing window.Firing
	// The window consists of the rows from i to j-1. at is the event time of its results.
	i, j int
	at   int64
}

// addRecords adds an operator that stores the records of its inputs, which have these types. newFire returns
// the function that handles a window in one subtask. given is false if the user's function is nil.
func addRecords(c *declare.Call, w windowkind.Assigner, given bool, out *erased.Type, newFire func(*records) func() error, types ...declare.Storable) declare.Stream {
	s := newSpec(c, w)
	c.Require(given, "the function")
	return s.addRecords(out, newFire, types...)
}

func (s *spec) addRecords(out *erased.Type, newFire func(*records) func() error,
	types ...declare.Storable) declare.Stream {
	c, names := s.call, []string{"records"}
	s.Kind, s.Accumulator = "records", reflect.TypeFor[general.Run]()
	if len(types) == 2 {
		s.Accumulator, names = reflect.TypeFor[general.Runs](), declare.InputNames[:]
		if c.Valid() && s.Windows.Spec().EventTime() {
			c.JoinInEventTime()
		}
	}
	if len(c.TakeMigrations()) > 0 {
		c.Failf("MigrateAccumulator is an option of Aggregate; this %s stores records, so use MigrateRecords", c.Kind)
	}
	for i, t := range types {
		types[i] = c.Store(t)
		c.CheckStorable(i, t.Type)
	}
	s.keepLastRecords(types...)
	return s.addGeneral(out, func(o *generalOp) {
		r := &records{op: o}
		for i, t := range types {
			stored := general.NewRecords(names[i], o.engine.Rows, i, t.In(o.Registry))
			r.Buffers, r.inputs = append(r.Buffers, stored.Buffer), append(r.inputs, stored)
			o.addInput(stored.Add)
		}
		o.contents, r.fire = r, newFire(r)
	})
}

// Emit implements general.Contents.
func (r *records) Emit(f window.Firing, i, j int, at int64) error {
	r.firing, r.i, r.j, r.at = f, i, j, at
	if err := r.op.beginResults(f.Window); err != nil {
		return err
	}
	if err := r.fire(); err != nil {
		return err
	}
	return r.op.endResults()
}

// all returns the records of an input in a new slice.
func (r *records) all(input int) (erased.Slice, error) { return r.inputs[input].Get(r.i, r.j) }

// each calls fn with each record of an input until fn or the task fails.
func (r *records) each(input int, fn func(erased.Ref) error) (err error) {
	r.inputs[input].Each(r.i, r.j, func(v erased.Ref) bool {
		if err = fn(v); err == nil {
			err = r.op.Context.Aborted()
		}
		return err == nil
	})
	return err
}

// try calls the user's function for the window. If that fails, value and partner describe its arguments.
func (r *records) try(value, partner any, call func() error) error {
	return r.op.Context.TryGroup(stage.Stored{Value: value, Partner: partner, EventTime: r.at}, call, r.divert)
}

// divert diverts all records. It decodes them again, because the failed function may have changed them.
func (r *records) divert(failure stage.BadRecord) (err error) {
	if r.firing.Empty { // No record could report the failure.
		return failure.Err
	}
	for i, in := range r.inputs {
		t := in.Type()
		err = cmp.Or(err, r.each(i, func(v erased.Ref) error {
			record := t.New()
			t.Set(record, v)
			failure.Value, failure.Partner = t.Pointer(record), nil
			return r.op.Context.Divert(failure)
		}))
	}
	return err
}

// lease lets a user's function read the records of one window until it returns.
type lease struct {
	// records is nil after the end of the lease.
	records *records
}

// tryLeased is try for a function that takes sequences.
func (r *records) tryLeased(call func(*lease) error) error {
	l := &lease{r}
	defer func() { l.records = nil }()
	return r.try(&r.firing.Window, nil, func() error { return call(l) })
}

func (l *lease) each(input int, yield func(erased.Ref) bool) {
	l.require()
	r := l.records
	r.inputs[input].Each(r.i, r.j, func(v erased.Ref) bool {
		more := yield(v)
		if more {
			l.require() // iter.Pull can suspend the sequence.
		}
		return more
	})
}

func (l *lease) require() {
	if l.records == nil {
		panic("stream: the records of a window are read after its function has returned; keep them with slices.Collect")
	}
}

// maxDecodedPartners is the size in bytes up to which Join decodes the second input's records of a
// window only once.
const maxDecodedPartners = 1 << 20

// noteWithoutPair records how far the search for partners has come when a window fires without a pair.
func (r *records) noteWithoutPair() {
	o := r.op
	switch last := r.firing.Window.End - 1; {
	case !o.end.EventTime:
		o.pairs.Searched = o.Context.Now()
	case last <= o.Watermark: // After an early firing, a partner can still arrive.
		o.pairs.Searched = max(o.pairs.Searched, last)
	}
}

// eachPair calls pair with each record of the first input and each record of the second.
func (r *records) eachPair(pair func(a, b erased.Ref) error) (err error) {
	second := r.inputs[1]
	pairs := int64(r.inputs[0].Count(r.i, r.j)) * int64(second.Count(r.i, r.j))
	if pairs == 0 {
		r.noteWithoutPair()
		return nil
	}
	r.op.pairs.Found += pairs
	if second.Exceeds(r.i, r.j, maxDecodedPartners) {
		return r.each(0, func(a erased.Ref) error {
			return r.each(1, func(b erased.Ref) error { return pair(a, b) })
		})
	}
	decoded, err := r.all(1)
	if err != nil {
		return err
	}
	t := second.Type()
	return r.each(0, func(a erased.Ref) (err error) {
		for i := 0; i < decoded.Len && err == nil; i++ {
			err = pair(a, t.At(decoded, i))
		}
		return err
	})
}
