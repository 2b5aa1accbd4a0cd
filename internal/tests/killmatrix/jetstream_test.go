//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/testutil/natstest"
)

// The streams of a campaign on JetStream. Both sinks share one stream.
const (
	inStream  = "IN"
	outStream = "OUT"
)

func inSubject(partition int) string { return fmt.Sprint("in.", partition) }

// streams holds the input and the output of a campaign on NATS servers of its own.
type streams struct {
	*campaign
	servers []*natstest.Server
	client  natstest.Client
}

func newStreams(c *campaign) output {
	c.Helper()
	s := &streams{campaign: c}
	if *sinkName == jetStreamCluster {
		s.servers = natstest.Cluster(c.T)
	} else {
		s.servers = []*natstest.Server{natstest.Start(c.T)}
	}
	s.client = natstest.Connect(c.T, s.target())
	s.client.Create(jetstream.StreamConfig{Name: inStream, Subjects: []string{"in.>"}, Replicas: len(s.servers)})
	s.client.Create(jetstream.StreamConfig{Name: outStream, Subjects: []string{"out.>"}, Replicas: len(s.servers), AllowAtomicPublish: true})
	return s
}

func (s *streams) target() string {
	var urls []string
	for _, server := range s.servers {
		urls = append(urls, server.URL())
	}
	return strings.Join(urls, ",")
}

func (*streams) observe() {}

func (s *streams) read() ([]numbered, []total) {
	return stored[numbered](s, "out.numbered"), stored[total](s, "out.totals")
}

func stored[T any](s *streams, subject string) []T {
	s.Helper()
	messages := s.client.Read(outStream, subject)
	values := make([]T, len(messages))
	for i, m := range messages {
		if err := json.Unmarshal(m.Data(), &values[i]); err != nil {
			s.Fatalf("message %q of %s: %v", m.Data(), subject, err)
		}
	}
	return values
}

// produce stores the reading with the index i at the sequence i+1, also while leaders change.
func (s *streams) produce(ctx context.Context, first int, values [][]byte) (err error) {
	const window = 1000
	end := first + len(values)
	for next, deadline := first, time.Now().Add(eventTimeout); next < end; {
		n := min(window, end-next)
		if err = s.publish(ctx, next, values[next-first:][:n]); err == nil {
			next += n
			continue
		}
		if time.Now().After(deadline) {
			return err
		}
		<-time.After(100 * time.Millisecond)
		if in, err := s.client.Stream(ctx, inStream); err == nil {
			next = max(next, int(in.CachedInfo().State.LastSeq))
		}
	}
	return nil
}

func (s *streams) publish(ctx context.Context, first int, values [][]byte) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var last jetstream.PubAckFuture
	for i, v := range values {
		last, err = s.client.PublishAsync(inSubject((first+i)%partitions), v, jetstream.WithExpectLastSequence(uint64(first+i)), jetstream.WithRetryAttempts(0))
		if err != nil {
			s.client.CleanupPublisher()
			return err
		}
	}
	select {
	case <-last.Ok():
		return nil
	case err = <-last.Err():
	case <-ctx.Done():
		err = ctx.Err()
	}
	s.client.CleanupPublisher()
	return err
}

// leader waits until all replicas of both streams are current, and returns the leader of one stream.
func (s *streams) leader(stream string) (leader *natstest.Server) {
	s.Helper()
	natstest.Await(s.T, func(ctx context.Context) error {
		for _, name := range []string{inStream, outStream, stream} {
			found, err := s.client.Stream(ctx, name)
			if err != nil {
				return err
			}
			cluster := found.CachedInfo().Cluster
			i := slices.IndexFunc(s.servers, func(server *natstest.Server) bool { return server.Name == cluster.Leader })
			if i < 0 || slices.ContainsFunc(cluster.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current }) {
				return fmt.Errorf("the stream %s lacks a leader or a replica", name)
			}
			leader = s.servers[i]
		}
		return nil
	})
	return leader
}

// awaitOutput waits until the job has published further records.
func (s *streams) awaitOutput(p *process) {
	s.Helper()
	var first uint64
	natstest.Await(s.T, func(ctx context.Context) error {
		drain(p)
		out, err := s.client.Stream(ctx, outStream)
		if err != nil {
			return err
		}
		last := out.CachedInfo().State.LastSeq + 1
		if first == 0 {
			first = last
		}
		if last < first+100 {
			return fmt.Errorf("the job publishes nothing\n%s", p.tail())
		}
		return nil
	})
}

// The leader of the output or of the input is killed while the job runs. Half of the time the job is killed too.
func TestJetStreamLeadersAreKilled(t *testing.T) {
	needSink(t, jetStreamCluster)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 20_000+15_000**leaders)
		s := c.output.(*streams)
		p := c.start("")
		for i := range *leaders {
			leader := s.leader([]string{outStream, inStream}[i%2])
			s.awaitOutput(p)
			leader.Kill()
			all.leaders.Add(1)
			if i%4 >= 2 {
				<-time.After(2 * c.life())
				c.want(p, p.kill(t), -1)
				all.kills.Add(1)
				p = c.start("")
			}
			s.awaitOutput(p)
			leader.Restart()
		}
		s.leader(outStream)
		c.want(p, p.kill(t), -1)
		all.kills.Add(1)
		c.conclude()
	})
}
