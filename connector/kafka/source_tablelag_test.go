//go:build long

package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRunningTableRestartsOnlyIfItMayHaveMissedATombstone(t *testing.T) {
	parallel(t)
	for name, s := range map[string]struct {
		lag                       time.Duration
		compacts, loads, doubtful bool
	}{
		"short lag":                {lag: 50 * time.Minute, compacts: true},
		"no compaction":            {lag: 2 * time.Hour},
		"long lag with compaction": {lag: 2 * time.Hour, compacts: true, doubtful: true},
		"long load":                {lag: 2 * time.Hour, compacts: true, loads: true, doubtful: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			topic := c.topicWith("cleanup.policy=compact")
			for range 3 {
				c.record(&kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte("row")})
			}
			p := newProbed(c, topic)
			id := p.split.SplitID()
			table := newTableReader(p.probe, func() {})
			table.notePolicies(map[string]cleanupPolicy{topic: {onlyCompacts: true, retention: time.Hour.Milliseconds()}})
			p.split.table.currentAt = unread
			table.add(p.split)
			end := int64(0)
			if s.loads {
				end = 3
			}
			p.noteEnds(map[partition]int64{p.split.partition(): end})
			table.check(c.deadline(), time.Now())

			if s.compacts {
				c.fake.Compact()
			}
			table.moved(id, 3)
			table.check(c.deadline(), time.Now().Add(s.lag))
			if _, err := table.afterPoll(connector.Nothing); s.doubtful && !s.loads {
				expect.Error(t, err, "delete.retention.ms", "a restart reloads it")
			} else {
				expect.NoError(t, err)
			}
			stored := []Split{p.split}
			table.complete(stored)
			if needsScan := stored[0].table.checkedTo < 3; needsScan != s.doubtful {
				t.Errorf("a snapshot has %+v", stored[0].table)
			}
		})
	}
}
