package windows

import (
	"errors"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
)

var errLatePartial = errors.New("a partial aggregate has arrived after its window has fired; this is a bug in Weir")

// receivePartials takes the batches of a stage.AggregatingEdge.
func (o *paneOp) receivePartials(rows *stage.Rows) error {
	o.Context.Current.Batch = nil // A failure must not present a partial aggregate as a record.
	var records int64
	for i := range rows.Len() {
		records += *rows.PartialRecords(i)
	}
	o.Count(rows, rows.Times)
	o.CountIn(int(records) - rows.Len())
	o.Context.Metrics.Counter("recordsPreAggregated").Add(records)
	l := loops{(*paneOp).mergeIntoTable, (*paneOp).mergeIntoPanes}
	if o.agg.values != nil {
		l.toTable = (*paneOp).mergeIntoValues
	}
	return o.route(rows, l)
}

func (o *paneOp) mergeIntoPanes(rows *stage.Rows) error {
	for i, ts := range rows.Times {
		o.Tick(i)
		o.Seek(i)
		if err := o.merge(rows.PartialAcc(i), ts); err != nil {
			return err
		}
	}
	return nil
}

// merge is add for a partial aggregate.
func (o *paneOp) merge(partial erased.Ref, ts int64) error {
	slice, _ := o.panes.Locate(ts)
	if slice.MaxTimestamp() <= o.Watermark {
		return errLatePartial
	}
	start := slice.Start
	if !o.located || start != o.slice {
		o.locate(start)
	}
	marked := o.marks != nil && !o.marks.Needless(o.firstDue) && o.mark(start)
	if err := o.agg.merge(o.panes.At(start), partial); err != nil {
		return err
	}
	o.panes.Keep()
	if o.panes.Added() && !marked {
		o.schedule(start)
	}
	return nil
}
