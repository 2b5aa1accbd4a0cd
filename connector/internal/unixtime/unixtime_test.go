package unixtime

import (
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
)

func TestZeroStaysZeroInAColumn(t *testing.T) {
	for _, epoch := range []any{codec.UnixSeconds(0), codec.UnixMillis(0), codec.UnixMicros(0)} {
		for _, unit := range []time.Duration{time.Nanosecond, time.Millisecond} {
			if got, err := Convert(epoch, unit); got != 0 || err != nil {
				t.Errorf("%T in units of %v: got %d, %v", epoch, unit, got, err)
			}
		}
	}
}
