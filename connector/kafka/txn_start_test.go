//go:build long

package kafka

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// delayInits makes the broker put off InitProducerID until release is called. asked is closed at the first request.
func delayInits(c *cluster) (asked <-chan struct{}, release func()) {
	first := make(chan struct{})
	noteRequest := sync.OnceFunc(func() { close(first) })
	released, release := context.WithCancel(c.Context())
	c.fake.ControlKey(int16(kmsg.InitProducerID), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		noteRequest()
		select {
		case <-released.Done():
			return nil, nil, false
		default:
			return initProducerID(kerr.ConcurrentTransactions)(req), nil, true
		}
	})
	return first, release
}

func TestWriteDoesNotWaitForTheTransactionToBegin(t *testing.T) {
	t.Parallel()
	j := newJob(newCluster(t))
	j.start(1, nil)
	asked, release := delayInits(j.cluster)
	j.write(3)
	<-asked
	j.write(3)
	expect.Error(t, j.writers[0].Flush(within(t, minPause)), "has not begun")
	release()
	j.eventually(func() bool { return j.blocked(j.topic) }) // The records arrive without a further call.
	j.write(3)
	j.full()
	j.wantExact([]int{9})
}

func TestRecordsAreHeldOnlyUpToTheLimit(t *testing.T) {
	t.Parallel()
	j := newJob(newCluster(t))
	j.start(1, nil)
	j.parts[0].chunks.limit = 1
	asked, release := delayInits(j.cluster)
	var writing sync.WaitGroup
	defer writing.Wait()
	defer release()
	writing.Go(func() {
		if err := j.writeOne(0); err != nil {
			t.Error(err)
		}
		select {
		case <-j.parts[0].current.start.done:
		default:
			t.Error("the write has returned before the transaction began")
		}
	})
	<-asked
}

func TestCloseInterruptsTheBeginning(t *testing.T) {
	t.Parallel()
	j := newJob(newCluster(t))
	j.start(1, nil)
	w := watch(j.cluster)
	asked, _ := delayInits(j.cluster)
	j.write(1)
	<-asked
	j.mustWrite(j.writers[0].Close())
	if ended := w.ended(); len(ended) > 0 || j.blocked(j.topic) {
		t.Errorf("a transaction that has not begun is open, or was ended by %v", ended)
	}
}

// requestLog notes the requests that clients send.
type requestLog struct {
	mu    sync.Mutex
	names []string
}

func (l *requestLog) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names = append(l.names, kmsg.NameForKey(key))
}

func (l *requestLog) take() (names []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	names, l.names = l.names, nil
	return names
}

func TestOnlyTheCommitFollowsTheFlush(t *testing.T) {
	t.Parallel()
	var log requestLog
	j := newJob(newCluster(t), twoPhase, Client(kgo.WithHooks(&log), kgo.DisableClientMetrics()))
	j.start(1, nil)
	for range 3 { // The committer finds the coordinator of each id once.
		j.write(1)
		j.full()
	}
	j.write(1)
	j.flush()
	log.take()
	j.full()
	if names := log.take(); slices.Index(names, "EndTxn") != 0 {
		t.Errorf("the requests after the flush are %s", strings.Join(names, ", "))
	}
}

func TestWritersAndBrokersNameTheSamePartitions(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c)
		j.topic = c.topic(50)
		j.encoder = func(v string, r *Record) error {
			r.Key, r.Value = []byte(v), []byte(v)
			return nil
		}
		j.start(2, nil)
		j.write(5)
		held := j.decode(j.checkpoint())
		txns := []Transaction{held[0].Txn, held[1].Txn}
		committer := j.committer.(*committer)
		written := committer.coordinator.config.written
		got, _ := written.of(txns)
		wantValues(t, partitionNames(got), partitionNames(committer.hanging.partitions(j.deadline(), txns...))...)
		j.commit(j.last)
		txns[0].Epoch++
		if _, known := written.of(txns); known {
			t.Error("the partitions of another transaction of the id were returned")
		}
		j.crash()
		if len(written.byID) > 0 {
			t.Errorf("closed writers have left %v", written.byID)
		}
	})
}

// A writer has read transaction.version before the cluster was upgraded.
func TestWriterFollowsAnUpgradeOfTheProtocol(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c)
		j.start(1, nil)
		p := j.parts[0]
		current := p.endTxn
		p.endTxn, p.endTxnRead = endTxnV1, time.Now().Add(time.Hour)
		for _, want := range []int16{endTxnV1, current} {
			for range 4 { // An id is used again.
				j.write(1)
				if got := j.decode(j.full())[0].Txn.EndTxn; got != want {
					t.Fatalf("the transaction ends with version %d, want %d", got, want)
				}
			}
			p.endTxnRead = time.Now().Add(-endTxnMaxAge)
		}
		j.wantExact([]int{8})
	})
}

func TestLingerOfTransactions(t *testing.T) {
	for _, test := range []struct {
		interval, want time.Duration
		limit          int
		perSecond      int64
	}{
		{interval: time.Minute, limit: maxInFlight, perSecond: 1 << 20, want: maxTxnLinger},
		{interval: 50 * time.Millisecond, limit: maxInFlight, perSecond: 1 << 20, want: 10 * time.Millisecond},
		{interval: time.Millisecond, limit: maxInFlight, perSecond: 1 << 20, want: defaultLinger},
		{interval: time.Minute, limit: maxInFlight, perSecond: 100 << 20, want: defaultLinger},
		{interval: time.Minute, limit: minInFlight, perSecond: 2 << 20, want: defaultLinger},
		{interval: time.Minute, want: defaultLinger}, // The user has sized the client's buffer.
	} {
		l, now := txnLinger{interval: test.interval, limit: test.limit}, time.Now()
		first, second := l.next(now, 0), l.next(now.Add(time.Second), test.perSecond)
		if first != defaultLinger || second != test.want {
			t.Errorf("%+v: got %v and then %v", test, first, second)
		}
	}
}
