//go:build long

package kafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// heldConn calls hold before each request. The later requests of the connection wait meanwhile, as at a broker.
type heldConn struct {
	net.Conn
	hold func(kmsg.Key)
}

func (c heldConn) Write(request []byte) (int, error) {
	c.hold(kmsg.Key(binary.BigEndian.Uint16(request[4:])))
	return c.Conn.Write(request)
}

func holdRequests(hold func(kmsg.Key)) SinkOption {
	return Client(kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, host)
		if err != nil {
			return nil, err
		}
		return heldConn{conn, hold}, nil
	}))
}

func TestTheTransactionsOfACheckpointCommitAtOnce(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		const subtasks = 4
		for _, recovers := range []bool{false, true} {
			var missing atomic.Int64
			ctx, together := c.deadline(), make(chan struct{})
			j := newJob(c, holdRequests(func(key kmsg.Key) {
				if key != kmsg.EndTxn || missing.Load() <= 0 {
					return
				}
				if missing.Add(-1) == 0 {
					close(together)
				}
				select {
				case <-together:
				case <-ctx.Done():
				}
			}))
			j.start(subtasks, nil)
			j.write(1)
			s := j.checkpoint()
			missing.Store(subtasks)
			if recovers {
				j.crash()
				j.start(subtasks, s)
			} else {
				j.commit(s.id)
			}
			expect.NoError(t, ctx.Err())
			j.wantExact(slices.Repeat([]int{1}, subtasks))
		}
	})
}

// BenchmarkCommit commits the transactions of one checkpoint at the real broker at WEIR_KAFKA, with 50 ms per request.
func BenchmarkCommit(b *testing.B) {
	server := os.Getenv("WEIR_KAFKA")
	if server == "" {
		b.Skip("set WEIR_KAFKA=host:port to run on a real broker")
	}
	for _, subtasks := range []int{1, 32} {
		b.Run(fmt.Sprint("transactions=", subtasks), func(b *testing.B) { benchmarkCommit(b, server, subtasks) })
	}
}

func benchmarkCommit(b *testing.B, server string, subtasks int) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(server))
	expect.NoError(b, err)
	defer cl.Close()
	topic := fmt.Sprint("bench-", time.Now().UnixNano())
	_, err = kadm.NewClient(cl).CreateTopic(b.Context(), 4, 1, nil, topic)
	expect.NoError(b, err)
	contextOf := func(subtask int) *connectortest.Context {
		return &connectortest.Context{
			LineageID: topic, AttemptNumber: 1, OperatorID: "out", SubtaskIndex: subtask, SubtaskCount: subtasks,
			Interval: time.Second, Timeout: time.Second,
		}
	}
	distant := holdRequests(func(kmsg.Key) { backoff.Sleep(b.Context(), 50*time.Millisecond) })
	committer, err := Sink(topic, raw{}, Brokers(server), ExactlyOnce(topic), distant).NewCommitter(contextOf(0))
	expect.NoError(b, err)
	defer committer.Close()
	// Each round has new writers, and so the same transactional ids.
	preCommit := func() (pending []committable) {
		for i := range subtasks {
			w, err := Sink(topic, raw{}, Brokers(server), ExactlyOnce(topic)).NewWriter(contextOf(i))
			expect.NoError(b, err)
			expect.NoError(b, w.Write([][]byte{{1}}, []int64{time.Now().UnixMilli()}))
			expect.NoError(b, w.Flush(b.Context()))
			own, err := w.PreCommit(1)
			expect.NoError(b, err)
			expect.NoError(b, w.Close())
			pending = append(pending, own...)
		}
		return pending
	}
	pending := preCommit()
	began := time.Now()
	expect.NoError(b, committer.Commit(b.Context(), pending))
	first := time.Since(began) // It includes the connections, as in a recovery.
	for b.Loop() {
		b.StopTimer()
		pending = preCommit()
		b.StartTimer()
		expect.NoError(b, committer.Commit(b.Context(), pending))
	}
	b.ReportMetric(float64(first.Milliseconds()), "first-ms")
}
