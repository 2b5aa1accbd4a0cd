//go:build long

package kafka

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

func TestTopicKeyReleasesTheLog(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	j, large, letters := newLogJob(c), "L"+noise(20_000), c.topic(1)
	stored := j.store(j.sink(), 1000, "a", large)
	j.configure("max.message.bytes", "10000")
	commit := func(topic string, limit error) error {
		keys := &jobcontext.BadRecords{Operator: "out", InCommitter: true, CheckLimit: func(int64) error { return limit }}
		keys.Topic.Value = topic
		return j.committer(j.sink(), j.attempt()).Commit(jobcontext.With(j.deadline(), func(v *jobcontext.Values) { v.BadRecords = keys }), stored)
	}
	wantRecordError(t, commit("", nil), "L", 1000, "bad-records.out.topic")
	exceeded := connector.Fatal(errors.New("too many"))
	if err := commit(letters, exceeded); !errors.Is(err, exceeded) {
		t.Fatalf("got %v, want the error of the limit", err)
	}
	j.wantPublished()
	j.mustWrite(commit(letters, nil))
	j.wantPublished("a")
	j.eventually(func() bool { return !c.blocked(letters) })
	if got := c.values(letters); len(got) != 1 || got[0] != large {
		t.Errorf("%d dead letters, want the large record", len(got))
	}
}
