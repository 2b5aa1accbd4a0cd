package stage

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

func TestBatchesOfAWideTask(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond
	for name, c := range map[string]struct {
		// Each record causes these times, and every hundredth batch is delayed.
		work, throttled, idle, delay time.Duration
		least, most                  int
	}{
		"fast":             {work: us, least: batchMax, most: maxAdmitted},
		"waits for a core": {work: 10 * us, delay: 80 * ms, least: 32, most: 4 * batchMax},
		"little traffic":   {work: us, idle: 10 * ms, least: 16, most: 17},
		"slow function":    {work: 20 * ms, least: 1, most: 1},
		"slow consumer":    {work: us, throttled: time.Second, least: 1, most: 1},
	} {
		p, now := &Pacer{intake: &Intake{queues: 16}, wide: true}, time.Unix(0, 0)
		p.start(now)
		pass := func(d time.Duration) {
			now = now.Add(d)
			p.measure(now)
		}
		for i := range 6000 {
			limit := p.intake.BatchLimit()
			if i > 4000 && (limit < c.least || limit > c.most) {
				t.Fatalf("%s: batch %d has the limit %d, want %d to %d", name, i, limit, c.least, c.most)
			}
			n := min(limit, 64)
			p.Handled(n)
			p.waited(full, time.Duration(n)*c.throttled)
			p.waited(noInput, time.Duration(n)*c.idle)
			pass(time.Duration(n) * (c.work + c.idle + c.throttled))
			if i%100 == 0 {
				pass(c.delay)
			}
		}
	}
}

func TestOneStalledCallDoesNotLengthenSteps(t *testing.T) {
	p, now := &Pacer{intake: &Intake{}}, time.Unix(0, 0)
	p.start(now)
	var cost CallCost
	for i, call := range []time.Duration{time.Microsecond, time.Minute, time.Microsecond} {
		cost.Observe(p, 1, call)
		p.Handled(1)
		now = now.Add(call + 50*time.Millisecond) // A chained function is slow.
		p.measure(now)
		if n := p.PollLimit(); n != 1 {
			t.Errorf("after call %d, a step takes %d records", i, n)
		}
	}
}

func TestIntakeIsBoundedInBytes(t *testing.T) {
	type document struct {
		Title string
		Pages [][]byte
	}
	const size, share = 64 << 10, 32 << 20
	page := make([]byte, size/4)
	b := &Rows{
		Layout: &Layout{Records: erased.Of[*document]()}, Times: []int64{0},
		Vals: erased.SliceOf([]*document{{string(page), [][]byte{page, page, page}}}),
	}
	for _, queues := range []int{1, 16} {
		p, now := &Pacer{intake: &Intake{Bytes: share, queues: queues}}, time.Unix(0, 0)
		p.start(now)
		p.sample(b)
		p.Handled(100_000)
		p.measure(now.Add(time.Millisecond))
		records := queues * p.intake.BatchLimit()
		for ; !p.intake.Full(); records++ {
			p.intake.Queued(1)
		}
		if got := records * size; got > share || got < share/8 {
			t.Errorf("%d queues admit %d bytes, want up to %d", queues, got, share)
		}
	}
}
