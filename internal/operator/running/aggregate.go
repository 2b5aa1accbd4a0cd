package running

import (
	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/state"
)

// Aggregate implements stream.RunningAggregate.
//
//go:noinline
func Aggregate[K comparable, In, Acc, Mid, Out any](c *declare.Call, a agg.Aggregator[In, Acc, Mid], emit func(K, Mid) Out) declare.Stream {
	c.Require(emit != nil, "emit")
	if a != nil { // The state reports a nil aggregator.
		c.Aggregator = a.Kind()
		c.Describe("aggregate", c.Aggregator)
		declare.CheckAdd(c, a)
	}
	c.Check(agg.Err(a))
	return add(c, erased.Of[Out](), operator.MigrateAccumulator, c.TakeMigrations(), func(e *env) fold {
		counted := a
		if skips, ok := a.(interface{ Skipped(*Acc) int64 }); ok {
			counted = &skipCounter[In, Acc, Mid]{Aggregator: a, skipped: skips.Skipped, total: &e.skipped}
		}
		acc, out := state.AggregatingIn(e.registry, "accumulator", counted, e.options...), stage.OutOf[Out](e.out)
		return fold{
			add: func(v erased.Ref) (bool, error) { return true, acc.Add(*erased.As[In](v)) },
			emit: func(key erased.Ref, at int64, _ bool) error {
				result, ok, err := acc.Get()
				if ok {
					out.Emit(emit(*erased.As[K](key), result), at)
				}
				return err
			},
		}
	})
}

// skipCounter is an aggregator that adds to total the values that it leaves out.
type skipCounter[In, Acc, Mid any] struct {
	_ accschema.SameBytes
	agg.Aggregator[In, Acc, Mid]
	skipped func(*Acc) int64
	total   *int64
}

func (c *skipCounter[In, Acc, Mid]) Add(acc *Acc, v In) error {
	before := c.skipped(acc)
	if err := c.Aggregator.Add(acc, v); err != nil {
		return err
	}
	*c.total += max(c.skipped(acc)-before, 0)
	return nil
}
