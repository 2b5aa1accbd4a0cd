package delay

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// measured returns n results with delays of 1 to n ms, of which ten are due at the same time.
func measured(n int) *samples {
	s := new(samples)
	s.setSpan(time.UnixMicro(1000), time.UnixMicro(2000))
	for i := range int64(n) {
		due := 1000 + i/10
		s.expect(due, 1)
		s.add(due, due+(i+1)*1000)
	}
	return s
}

func TestSummary(t *testing.T) {
	for _, c := range []struct {
		job  string
		n    int
		want string
	}{
		{"window", 999, "p50 500.0 ms, p99 990.0 ms, max 999.0 ms, of 999 results of 100 windows"},
		{"copy", 1000, "p50 501.0 ms, p99 991.0 ms, p99.9 1000.0 ms, max 1000.0 ms, of 1000 results"},
	} {
		s := measured(c.n)
		s.add(999, 1e9)  // This result belongs to the warm-up,
		s.add(2000, 1e9) // and this one is due after the span.
		got, err := s.summarize(Job{Name: c.job})
		if err != nil || got.String() != c.want {
			t.Errorf("%s: got %q and %v, want %q", c.job, got, err, c.want)
		}
	}
	if _, err := measured(0).summarize(Job{}); err == nil {
		t.Error("a span without results has a summary")
	}
}

func TestEveryRecordNeedsItsResult(t *testing.T) {
	s := measured(3)
	if s.allAnswered() {
		t.Error("complete before the last record of the span was sent")
	}
	s.expect(1999, 1)
	s.expect(2000, 1)
	if s.allAnswered() {
		t.Errorf("complete with %s", s.progress())
	}
	s.add(1999, 3000)
	if !s.allAnswered() {
		t.Errorf("incomplete with %s", s.progress())
	}
}

func TestFailedEngineEndsTheRun(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	for want, failure := range map[string]error{"no Java": errors.New("no Java"), "the engine ended early": nil} {
		r := Run{Client: []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}, Keys: 5, Partitions: 2, Preload: true}
		r.Engine = func(context.Context, string) error { return failure }
		if _, err := r.Measure(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
