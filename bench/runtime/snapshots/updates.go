package main

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/bench/internal/dist"
)

// updates measures the update rate for each key distribution. With -checkpoint-interval it repeats
// each measurement with checkpoints. A warm-up of half the length precedes each measurement.
func (r *running) updates(ctx context.Context, f flags, c *control) error {
	c.drawn.Store(true)
	defer c.drawn.Store(false)
	if err := r.awaitMade(c, c.made.Load()+f.warm); err != nil {
		return err
	}
	if f.rate > 0 {
		if err := c.limit.Set(f.rate); err != nil {
			return err
		}
		defer func() { _ = c.limit.Set(unlimited) }() // cannot fail: the rate is valid
	}
	for _, name := range f.updates {
		c.hot.Store(dist.Hot[name])
		err := r.measureUpdates(ctx, f, c, name, 0)
		if err == nil && f.interval > 0 {
			err = r.measureUpdates(ctx, f, c, name, f.interval)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// measureUpdates measures one distribution. Checkpoints start one interval apart, or back to back
// if they take longer.
func (r *running) measureUpdates(ctx context.Context, f flags, c *control, name string, interval time.Duration) error {
	if _, err := r.takeFor(ctx, f.during/2, interval); err != nil {
		return err
	}
	begin, made := time.Now(), c.made.Load()
	m, err := r.takeFor(ctx, f.during, interval)
	if err != nil {
		return err
	}
	m.What, m.Seconds = name+" updates", time.Since(begin).Seconds()
	if interval > 0 {
		m.What = fmt.Sprintf("%s, a checkpoint every %v", m.What, interval)
	}
	m.PerSecond = float64(c.made.Load()-made) / m.Seconds
	f.show(m)
	return nil
}

// takeFor takes checkpoints for the duration d, or only waits if interval is 0. It returns their
// number, durations and bytes written.
func (r *running) takeFor(ctx context.Context, d, interval time.Duration) (m measurement, err error) {
	end := time.NewTimer(d)
	defer end.Stop()
	var tick <-chan time.Time
	if interval > 0 {
		t := time.NewTicker(interval)
		defer t.Stop()
		tick = t.C
	}
	for {
		select {
		case <-end.C:
			return m, nil
		case <-r.ended:
			return m, r.endedError()
		case <-tick:
			begin := time.Now()
			if _, err := r.job.Checkpoint(ctx); err != nil {
				return m, err
			}
			took := time.Since(begin).Seconds()
			m.Checkpoints++
			m.Mean += (took - m.Mean) / float64(m.Checkpoints)
			m.Longest = max(m.Longest, took)
			written, err := r.written() // scan now, because the next checkpoint may delete files
			if err != nil {
				return m, err
			}
			m.Written += written
		}
	}
}
