package join

import (
	"math"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
)

// This file holds what the temporal join and the latest join share: both look up one value of the
// second stream for each record of the first.

// takeDeletions takes the option stream.DeleteWhen and returns its function, or nil.
func takeDeletions(c *declare.Call) func(erased.Ref) bool {
	isDeletion := c.TakeDeleteWhen(1, "the second stream")
	if isDeletion != nil {
		c.AddCheck(1, func(v erased.Ref) error { isDeletion(v); return nil })
	}
	return isDeletion
}

// lookupSpan is a duration in milliseconds, or lookupForever.
type lookupSpan int64

const lookupForever lookupSpan = math.MaxInt64

// newLookupSpan checks a duration that may be stream.KeepForever.
func newLookupSpan(c *declare.Call, what string, d, least time.Duration) lookupSpan {
	if d == math.MaxInt64 {
		return lookupForever
	}
	if d < least {
		c.Failf("%s %v: it must be at least %v, or stream.KeepForever", what, d, least)
		return lookupForever
	}
	return lookupSpan(c.Millis(what, d))
}

// after returns the time that is s after t. ok is false if that time never comes.
func (s lookupSpan) after(t int64) (at int64, ok bool) {
	return operator.Shift(t, int64(s)), s != lookupForever
}

func (s lookupSpan) String() string {
	if s == lookupForever {
		return "forever"
	}
	return (time.Duration(s) * time.Millisecond).String()
}
