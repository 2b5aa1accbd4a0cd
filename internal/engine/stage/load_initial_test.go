package stage

import (
	"math"
	"testing"

	"github.com/weirstream/weir/internal/engine/graph"
)

// loadObserver notes whether its load was over at the last barrier.
type loadObserver struct {
	ticking
	context *Context
	loaded  bool
}

func (o *loadObserver) Open(c *Context) error             { o.context = c; return nil }
func (o *loadObserver) Advance(int64, int) (bool, error)  { return false, nil }
func (o *loadObserver) NextProcessingTime() (int64, bool) { return 0, false }
func (o *loadObserver) PrepareSnapshot(*Barrier) error    { o.loaded = o.context.Loaded(); return nil }
func (o *loadObserver) Snapshot(*Barrier) (Part, error)   { return Part{}, nil }

// finalAdvance is restored with an advance to the final watermark.
type finalAdvance struct{ Interruptible }

func (finalAdvance) Overdue() (int64, bool) { return math.MaxInt64, true }

func TestBarrierDoesNotOvertakeTheEndOfTheLoad(t *testing.T) {
	for name, restored := range map[string]Interruptible{"first start": nil, "restore": finalAdvance{}} {
		op := &loadObserver{}
		task, _ := tickingTask([]Input{&queue{}}, op)
		task.Contexts[0].Load, task.interruptible = graph.LoadAwaited, restored
		task.prepareLoad()
		if err := task.open(); err != nil {
			t.Fatal(err)
		}
		task.receiveEnd(0, Loaded)
		if err := task.barrier(&Barrier{ID: 1}); err != nil || !op.loaded {
			t.Errorf("%s: loaded is %t at the barrier, and the error is %v", name, op.loaded, err)
		}
	}
}
