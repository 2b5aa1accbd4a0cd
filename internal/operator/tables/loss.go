package tables

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/rowloss"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file tracks whether the stored rows from which tables are computed again are whole.

// lossCheck returns what storing a row would lose, or "". It is nil if storing loses nothing.
type lossCheck func(row erased.Ref) (cause string)

// trackLoss declares that the operator of c computes its results from the rows in a state. options is the call
// that has the codec of the rows.
func trackLoss(c, options *declare.Call, state string, t *Type) lossCheck {
	rows := rowloss.Of(t.Value, options.RecordCodec(t.Value.Reflect))
	if c.Storage.LossIn == nil {
		c.Storage.LossIn = map[string]func(codec.Format) snapshot.RowLoss{}
	}
	c.Storage.LossIn[state] = rows.InEarlierRelease
	c.Storage.Omits = c.Storage.Omits || rows.Check != nil
	c.Storage.HasTime = c.Storage.HasTime || rows.HasTime()
	return rows.Check
}

// noteLoss records in later snapshots if storing a row loses a part of it. row may be nil.
func (k *keyed) noteLoss(check lossCheck, row erased.Ref) {
	if check == nil || row.IsNil() || k.Context.Table.Stored.Loss.Lasting {
		return
	}
	if cause := check(row); cause != "" {
		k.Context.Table.Stored.Loss = snapshot.RowLoss{Cause: cause, Lasting: true}
	}
}
