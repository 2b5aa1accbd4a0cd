package running

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/reduction"
	"github.com/weirstream/weir/state"
)

// Reduce implements stream.Reduce.
//
//go:noinline
func Reduce[T any](c *declare.Call, f func(a, b T) T) declare.Stream {
	c.Require(f != nil, "the reduce function")
	c.ResultsHaveKeys = true
	records := c.In[0].Records
	immutable := alias.Immutable(records.Reflect) // If it is true, f cannot change anything that a T refers to.
	return add(c, records, operator.MigrateRecords, c.RecordOptions(records.Reflect), func(e *env) fold {
		value, out := state.ValueIn[T](e.registry, "value", e.options...), stage.OutOf[T](e.out)
		e.useLatest(anycodec.TypeOf[T]())
		reduce := func(latest, old, v *T) {
			returned := false
			defer reduction.CheckStored(&returned, func() {
				a, _ := value.Get() // f may have changed old. add has read the value without an error.
				b, _ := value.Get()
				f(a, b)
			})
			*latest, returned = f(*old, *v), true
		}
		return fold{
			add: func(v erased.Ref) (bool, error) {
				var old T
				var err error
				latest, ok := erased.As[T](e.latest), e.latestIsStored
				if ok {
					old = *latest
				} else if old, ok, err = value.Lookup(); err != nil {
					return false, err
				}
				if !ok {
					*latest = *erased.As[T](v)
				} else {
					reduce(latest, &old, erased.As[T](v))
					if immutable && records.SameMemory(erased.RefTo(&old), erased.RefTo(latest)) {
						return true, nil // f has returned the stored value, which need not be encoded again.
					}
				}
				return true, value.Set(*latest)
			},
			emit: func(_ erased.Ref, at int64, ok bool) (err error) {
				latest := erased.As[T](e.latest)
				if !ok {
					*latest, ok, err = value.Lookup()
				}
				if ok {
					out.Emit(*latest, at)
				}
				return err
			},
		}
	})
}
