package operator

import (
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// Stateful is an operator that embeds Unkeyed or Keyed.
type Stateful interface {
	stage.Operator
	// DeclareStates declares the operator's states in r. It is called once when the job is built, on an
	// operator that has no Context and is never opened, and once in each subtask, by the Open of the kit.
	DeclareStates(r *state.Registry) (States, error)
	unkeyed() *Unkeyed
}

// Unkeyed is a Base with operator state and a watermark.
type Unkeyed struct {
	Base
	// Registry is the argument of DeclareStates.
	Registry *state.Registry
	// Watermark is the operator's event time in milliseconds, math.MinInt64 before the first
	// watermark. During an event timer of an operator without windows, it is the watermark
	// that made the timer due. Operators only read it.
	Watermark int64

	self    Stateful
	factory *Factory
}

func (u *Unkeyed) unkeyed() *Unkeyed { return u }

// Open calls DeclareStates.
func (u *Unkeyed) Open(c *stage.Context) error {
	_, err := u.declare(c, new(entry.Cursor))
	return err
}

func (u *Unkeyed) declare(c *stage.Context, cur *entry.Cursor) (States, error) {
	u.Watermark, u.Registry = math.MinInt64, (*state.Registry)((*cell.Registry)(u.factory.declared).Bind(cur))
	if err := u.Base.Open(c); err != nil {
		return States{}, err
	}
	return u.self.DeclareStates(u.Registry)
}

// VisibleWatermark returns the watermark that a function of the user sees; see stage.Context.WatermarkFloor.
func (u *Unkeyed) VisibleWatermark() int64 {
	if floor := u.Context.WatermarkFloor; floor != nil {
		return max(u.Watermark, *floor)
	}
	return u.Watermark
}

// StoreVisibleWatermark enters VisibleWatermark into a part, so that the next restore can show it at once. An
// interrupted part keeps the watermark up to which its timers are due.
func (u *Unkeyed) StoreVisibleWatermark(part *stage.Part) {
	if wm := u.VisibleWatermark(); wm != math.MinInt64 && wm != math.MaxInt64 && !part.Interrupted {
		part.Watermark = &wm
	}
}

// Advance implements stage.Operator.
func (u *Unkeyed) Advance(wm int64, _ int) (bool, error) {
	u.Watermark = wm
	return false, nil
}
