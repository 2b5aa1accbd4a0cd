package passed

import (
	"math"
	"testing"

	"github.com/weirstream/weir/connector"
)

func TestKeyOfAnEarlierReleaseMatchesEveryRecord(t *testing.T) {
	if unknown := (Times{}); !unknown.Matches(1e12, 1) || unknown.allBefore(math.MaxInt64) {
		t.Error("a key without times must match every record, whatever the watermark")
	}
}

func TestPassedTimesAreBounded(t *testing.T) {
	var p Times
	for i := range int64(maxTimes + 1) {
		p = p.AppendWith(nil, 10*i, math.MinInt64)
	}
	if p.Matches(0, 1) || !p.Matches(10, 1) {
		t.Error("only the first time must be gone")
	}
	if p = p.AppendWith(nil, -10, 100); p.Matches(90, 1) || !p.Matches(100, 1) || !p.Matches(-10, 1) {
		t.Error("only the earlier times before 100 must be gone")
	}
}

func TestKeyBehindTheWatermarkStaysUntilThatHasMoved(t *testing.T) {
	const ttl, passedAt = 160, 5
	h := Horizon{math.MinInt64, math.MinInt64, math.MinInt64}
	var log WatermarkLog
	late := Times(nil).AppendWith(nil, 0, math.MinInt64)
	for now := range int64(40) {
		log.Advance(&h, 1000+20*now, now, ttl)
		moved := 20 * (now - passedAt)
		if kept := h.Keeps(passedAt, ttl, math.MaxInt64, late); moved <= ttl && !kept || moved > ttl+20 && kept {
			t.Errorf("the watermark has moved by %d, and kept is %t", moved, kept)
		}
	}
}

// FuzzPassedTimes checks that any stored bytes can be read and extended.
func FuzzPassedTimes(f *testing.F) {
	f.Add([]byte{}, int64(0))
	f.Add([]byte{2, 0x80}, int64(math.MaxInt64))
	f.Add([]byte(Times(nil).AppendWith(nil, 1e12, 0)), connector.NoTimestamp)
	f.Fuzz(func(t *testing.T, stored []byte, ts int64) {
		extended := Times(stored).AppendWith(nil, ts, math.MinInt64)
		if !extended.Matches(ts, 1) || extended.allBefore(ts) {
			t.Errorf("%x lacks the time %d", extended, ts)
		}
	})
}
