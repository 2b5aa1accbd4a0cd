package state

import (
	"unsafe"

	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// newAccumulator returns the cell of an aggregating state. The caller declares its field, and calls InitAccumulator.
func newAccumulator(r *registry, name string, o settings) singleCell {
	o.migrations = o.migrations.ofAccumulators()
	c := singleCell{cell: r.cell(o)}
	c.f = &entry.Field{Name: name, Kind: entry.Aggregating, TTL: o.ttl.on()}
	return c
}

// initAccumulator completes the field for accumulators of the type typ. fresh initializes an empty accumulator, and is
// never called for a []byte.
func (c *singleCell) initAccumulator(typ *anycodec.Type, fresh func(acc unsafe.Pointer)) (err error) {
	if c.representation, err = accumulatorRepresentation(typ); err != nil {
		return err
	}
	if err := c.migrations.check(typ.Reflect); err != nil {
		return err
	}
	c.fresh = fresh
	c.adopt()
	return nil
}

// describeContents stores the schema of a []byte accumulator, and lets its aggregator convert it.
func (c *singleCell) describeContents(a accschema.Aggregator) {
	c.f.Format.Schema = accschema.Text(a)
	c.f.Convert = func(stored snapshot.State) (entry.Conversion, error) {
		if stored.Format.ID != c.f.Format.ID {
			return c.convert(stored)
		}
		conv, err := accschema.MigrateOrConvert(a, stored.Detail, stored.Format.Schema, func() (entry.Conversion, error) {
			m, err := c.accumulator(stored.Format, false, c.migrations)
			return entry.Conversion{Append: m.append, Notes: m.notes}, err
		})
		return conversion{append: conv.Append, notes: conv.Notes}.field(stored.TTL, conv.Append), err
	}
}
