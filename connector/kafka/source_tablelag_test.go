//go:build long

package kafka

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/health"
)

func TestTableThatLagsBeyondTheTombstoneRetentionWarns(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1) + "-compacted"
	if _, err := c.adm.CreateTopic(c.deadline(), 1, 1, map[string]*string{"cleanup.policy": new("compact"), "delete.retention.ms": new("3600000")}, topic); err != nil {
		t.Fatal(err)
	}
	// The times are minutes, and rate is the number of records per minute.
	for name, s := range map[string]struct {
		step, lag, rate int64
		warns           bool
	}{
		"short lag": {5, 45, 1, false}, "long lag": {5, 65, 1, true}, "outage": {70, 0, 1, true}, "quiet topic": {70, 0, 0, false},
	} {
		var log strings.Builder
		ctx := health.NewContext(c.deadline(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
		p, began := newProbed(c, topic), time.Now()
		for now := int64(0); now < 200; now += s.step {
			p.fetched(p.split.partition(), now*s.rate)
			p.moved(p.split.partition(), max(0, now-s.lag)*s.rate)
			p.checkTableLag(ctx, began.Add(time.Duration(now)*time.Minute))
		}
		if strings.Contains(log.String(), "may keep deleted rows") != s.warns {
			t.Errorf("%s: want a warning: %t, got %q", name, s.warns, &log)
		}
	}
}
