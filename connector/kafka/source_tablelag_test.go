//go:build long

package kafka

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRunningTableRestartsOnlyIfItMayHaveMissedATombstone(t *testing.T) {
	parallel(t)
	for name, s := range map[string]struct {
		lag                       time.Duration
		compacts, loads, doubtful bool
		missing                   MissingOffset
		failure                   string
	}{
		"short lag":                   {lag: 50 * time.Minute, compacts: true},
		"no compaction":               {lag: 2 * time.Hour},
		"long lag with compaction":    {lag: 2 * time.Hour, compacts: true, doubtful: true, failure: "a restart reloads it"},
		"long load":                   {lag: 2 * time.Hour, compacts: true, loads: true, doubtful: true, failure: "raise that setting"},
		"load within the retention":   {lag: 50 * time.Minute, compacts: true, loads: true},
		"long load that accepts gaps": {lag: 2 * time.Hour, compacts: true, loads: true, doubtful: true, missing: GoToEarliest},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			topic := c.topicWith("cleanup.policy=compact")
			for range 3 {
				c.record(&kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte("row")})
			}
			p := newProbed(c, topic)
			p.probe.config.missing = s.missing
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
			if _, err := table.afterPoll(connector.Nothing); s.failure != "" {
				expect.Error(t, err, "delete.retention.ms", s.failure)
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

func TestTopicThatCannotBeDescribedMayLoseTombstones(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topicWith("cleanup.policy=compact")
	c.fake.ControlKey(kmsg.DescribeConfigs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		refusal := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		refusal.Resources = []kmsg.DescribeConfigsResponseResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ErrorCode: kerr.TopicAuthorizationFailed.Code,
		}}
		return refusal, nil, true
	})
	policy, err := cleanupPolicyOf(c.deadline(), kadm.NewClient(newProbed(c, topic).client), topic)
	expect.NoError(t, err)
	if want := (cleanupPolicy{retention: defaultTombstoneRetention.Milliseconds()}); policy != want {
		t.Errorf("got %+v, want %+v", policy, want)
	}
}
