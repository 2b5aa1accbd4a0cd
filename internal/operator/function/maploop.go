package function

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
)

// mapper is the typed part of a Map. It appends the results of the records in [from, to), for which results has room.
type mapper func(b *stage.Rows, from, to int, results *erased.Slice, current *int)

func (m mapper) operator(out *erased.Type) operator.Stateless {
	return operator.Stateless{Out: out, NewLoop: func(o *operator.Base) func(*stage.Rows) error {
		return (&mapLoop{apply: m, op: o, size: stage.NewResultSize(out)}).receive
	}}
}

// mapLoop is a Map in one subtask.
type mapLoop struct {
	_       stage.Padding
	apply   mapper
	op      *operator.Base
	results erased.Slice
	size    stage.ResultSize
	origin  laterOrigin
	_       stage.Padding
}

// laterOrigin is the origin of the records of a batch from the index first on.
type laterOrigin struct {
	batch stage.Origin
	first int
}

func (o *laterOrigin) Locate(i int) (split, position string) { return o.batch.Locate(o.first + i) }

func (l *mapLoop) receive(b *stage.Rows) error {
	o := l.op
	records := o.Main.Records()
	if l.results.Cap < b.Len() {
		l.results = records.Make(b.Len())
	}
	if o.Context.Diverts() {
		return o.EachRecord(b, func(i int) error {
			l.results.Len = 0
			l.apply(b, i, i+1, &l.results, &o.Context.Current.Index)
			o.Main.Emit(records.At(l.results, 0), b.Times[i])
			return nil
		})
	}
	o.CountIn(b.Len())
	for first := 0; first < b.Len(); {
		end := l.collect(b, first)
		origin := b.Origin
		if origin != nil && first > 0 {
			l.origin = laterOrigin{origin, first}
			origin = &l.origin
		}
		err := o.Main.Pass(l.results, b.Times[first:end], origin)
		records.Empty(&l.results)
		if err != nil {
			return err
		}
		first = end
	}
	return nil
}

// collect maps the records from the index first on, until the batch ends or the results are large. It returns the
// index of the next record.
func (l *mapLoop) collect(b *stage.Rows, first int) (end int) {
	l.op.EnterUserCode()
	l.size.Reset()
	for {
		end = min(first+l.size.Due(), b.Len())
		l.apply(b, first+l.results.Len, end, &l.results, &l.op.Context.Current.Index)
		if end == b.Len() || l.size.IsLarge(l.results) {
			break
		}
	}
	l.op.LeaveUserCode()
	return end
}
