package dedupe

import (
	"math"
	"testing"

	"github.com/weirstream/weir/connector"
)

func TestKeyOfAnEarlierReleaseMatchesEveryRecord(t *testing.T) {
	if unknown := (passedTimes{}); !unknown.matches(1e12, 1) || unknown.allBefore(math.MaxInt64) {
		t.Error("a key without times must match every record, whatever the watermark")
	}
}

func TestPassedTimesAreBounded(t *testing.T) {
	var p passedTimes
	for i := range int64(maxPassedTimes + 1) {
		p = p.appendWith(nil, 10*i, math.MinInt64)
	}
	if p.matches(0, 1) || !p.matches(10, 1) {
		t.Error("only the first time must be gone")
	}
	if p = p.appendWith(nil, -10, 100); p.matches(90, 1) || !p.matches(100, 1) || !p.matches(-10, 1) {
		t.Error("only the earlier times before 100 must be gone")
	}
}

func TestKeyBehindTheWatermarkStaysUntilThatHasMoved(t *testing.T) {
	const ttl, passedAt = 160, 5
	h := horizon{math.MinInt64, math.MinInt64, math.MinInt64}
	var log watermarkLog
	late := passedTimes(nil).appendWith(nil, 0, math.MinInt64)
	for now := range int64(40) {
		log.advance(&h, 1000+20*now, now, ttl)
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
	f.Add([]byte(passedTimes(nil).appendWith(nil, 1e12, 0)), connector.NoTimestamp)
	f.Fuzz(func(t *testing.T, stored []byte, ts int64) {
		extended := passedTimes(stored).appendWith(nil, ts, math.MinInt64)
		if !extended.matches(ts, 1) || extended.allBefore(ts) {
			t.Errorf("%x lacks the time %d", extended, ts)
		}
	})
}
