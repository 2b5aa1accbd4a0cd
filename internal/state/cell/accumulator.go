package cell

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// NewAccumulator returns the cell of an aggregating state. The caller declares its field, and calls InitAccumulator.
func NewAccumulator(r *Registry, name string, o Options) Single {
	o.Migrations = o.Migrations.ofAccumulators()
	c := Single{cell: r.cell(o)}
	c.Field = &entry.Field{Name: name, Kind: entry.Aggregating, TTL: o.TTL.On()}
	return c
}

// InitAccumulator completes the field for accumulators of the type typ. fresh initializes an empty accumulator, and is
// never called for a []byte.
func (c *Single) InitAccumulator(typ *anycodec.Type, fresh func(acc erased.Ref)) (err error) {
	if c.Representation, err = AccumulatorRepresentation(typ); err != nil {
		return err
	}
	if err := c.migrations.Check(typ.Reflect); err != nil {
		return err
	}
	c.fresh = fresh
	c.adopt()
	return nil
}

// DescribeContents stores the schema of a []byte accumulator, and lets its aggregator convert it.
func (c *Single) DescribeContents(a accschema.Aggregator) {
	c.Field.Format.Schema = accschema.Text(a)
	c.Field.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if stored.Format.ID != c.Field.Format.ID {
			return c.convert(stored)
		}
		conv, err := accschema.MigrateOrConvert(a, stored.Detail, stored.Format.Schema, func() (entry.Conversion, error) {
			m, err := c.accumulator(stored.Format, false, c.migrations)
			return entry.Conversion{Append: m.Append, Notes: m.Notes}, err
		})
		return Conversion{Append: conv.Append, Notes: conv.Notes}.field(stored.TTL, conv.Append), err
	}
}
