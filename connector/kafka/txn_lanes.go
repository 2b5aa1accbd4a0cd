package kafka

import (
	"sync"

	"github.com/weirstream/weir/connector/kafka/internal/client"
)

// concurrentTransactions is the number of transactions that a committer ends at once. Each costs connections to the
// brokers. At 10 ms per request, the transactions of 160 subtasks take 50 ms. See BenchmarkCommit.
const concurrentTransactions = 32

// txnLanes has a txnClient for each request that may be in progress, because a broker handles the requests of one
// connection one after the other. A client connects at its first use.
type txnLanes [concurrentTransactions]struct {
	mu     sync.Mutex
	client *txnClient
}

func newTxnLanes(c *client.Config) *txnLanes {
	lanes := new(txnLanes)
	for i := range lanes {
		lanes[i].client = newTxnClient(c)
	}
	return lanes
}

// acquire waits for the client of a transaction, and is safe for concurrent use. The transactions of a subtask always
// get the same client, which remembers their coordinators.
func (l *txnLanes) acquire(t Transaction) (_ *txnClient, release func()) {
	_, name, _ := ParseTransactionalID(t.ID) // Any lane will do for an id without a name.
	lane := &l[uint(name.Subtask)%concurrentTransactions]
	lane.mu.Lock()
	return lane.client, lane.mu.Unlock
}

// close closes all clients. None may be in use.
func (l *txnLanes) close() {
	var closing sync.WaitGroup
	for i := range l {
		closing.Go(l[i].client.close)
	}
	closing.Wait()
}
