//go:build long

package kafka

import "testing"

func TestInitialLoadEndsAtTheFirstHighWatermark(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	c.put(topic, 0, "a")
	c.transaction(topic, "open", "b")
	p := newProbed(c, topic)
	want := func(emitted, backlog int64) {
		t.Helper()
		if got := p.backlogOf(p.split.At(emitted, -1)); got != backlog {
			t.Errorf("at offset %d the backlog is %d, want %d", emitted, got, backlog)
		}
	}
	want(0, -1)
	for range 2 {
		if _, err := (offsetChecker{p.config, c.adm, &p.meter, p.probe}).check(c.deadline(), []Split{p.split}); err != nil {
			t.Fatal(err)
		}
		want(1, 1)
		want(2, 0)
		c.put(topic, 0, "later")
	}
	p.update(p.split.partition(), func(pr *progress) { pr.Next, pr.emptyTo = 1, 2 }) // as after an abort
	want(0, 2)
	want(1, 0)
}
