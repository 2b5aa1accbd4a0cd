package eventtime

import "math"

// None and End are equal to watermark.None and watermark.End.
const (
	None int64 = math.MinInt64
	End  int64 = math.MaxInt64
)

// Generator has the methods and the contract of watermark.Generator.
type Generator[T any] interface {
	OnBatch(vals []T, times []int64) (taken int, forward bool)
	Current() int64
}

// Config is the part of a watermark.Strategy that Splits needs. Durations are in
// milliseconds and not negative.
type Config[T any] struct {
	// NewGenerator creates the generator of a split. It is nil if the source
	// generates no watermarks.
	NewGenerator func() Generator[T]
	// IdleTimeout and WallClockLag are 0 if the option is not set.
	IdleTimeout, WallClockLag int64
	// MaxAhead is how far a timestamp may be ahead of the wall clock and still
	// advance the watermark. It applies only if HasMaxAhead is true.
	MaxAhead    int64
	HasMaxAhead bool
}

// latest returns the latest timestamp that may advance the watermark at the given
// wall-clock time.
func (c *Config[T]) latest(wall int64) int64 {
	if !c.HasMaxAhead {
		return math.MaxInt64
	}
	return after(wall, c.MaxAhead)
}

// after returns t + d, capped at math.MaxInt64. d must not be negative.
func after(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return math.MaxInt64
	}
	return t + d
}
