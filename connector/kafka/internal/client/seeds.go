package client

// This file chooses the seed brokers of clients. The client library asks a seed when it starts, and again after each
// round through the brokers that it has discovered. A seed that is silent costs it 10 s each time. The configured
// servers are therefore the seeds only while no broker of the cluster is known to answer.

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxRemembered bounds the brokers that are tried before the configured servers, and after them. If a cluster
	// of 50 brokers has moved and its old addresses are silent, 3 tries take 30 s.
	maxRemembered = 3
	// bootstrapTime is how long a new client is left to ask the configured servers. A change of its seeds
	// interrupts its requests to them, and the library repeats those only after 250 ms.
	bootstrapTime = 2 * time.Second
)

// clusters holds a cluster for each list of configured servers, because a source or sink may serve several jobs.
type clusters struct {
	mu        sync.Mutex
	byServers map[string]*cluster
	// logger is nil outside a job.
	logger atomic.Pointer[slog.Logger]
}

func (cs *clusters) log() *slog.Logger { return cmp.Or(cs.logger.Load(), slog.Default()) }

func (cs *clusters) get(configured []string) *cluster {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	key := strings.Join(configured, ",")
	if cs.byServers[key] == nil {
		cs.byServers[key] = newCluster(configured, cs.log)
	}
	return cs.byServers[key]
}

// BeginAttempt makes new clients start from the configured servers again, whose names may have moved to other
// brokers. Call it when an enumerator, a reader, a writer or a committer is created. log gets the warnings about
// addresses that lead to another cluster.
func (c *Config) BeginAttempt(log *slog.Logger) {
	c.clusters.logger.Store(log)
	c.clusters.mu.Lock()
	defer c.clusters.mu.Unlock()
	for _, known := range c.clusters.byServers {
		known.beginAttempt()
	}
}

// cluster is what the clients of a source or sink have learned about the addresses of their brokers.
type cluster struct {
	configured []string
	log        func() *slog.Logger

	mu sync.Mutex
	identity
	// adopted holds the ids that have replaced the attempt's first.
	adopted map[string]bool
	// answering and failed hold advertised addresses by the outcome of their last request, the most recent first.
	answering, failed []string
	// down holds the configured servers whose last request has failed.
	down map[string]bool
	// members are the open clients. bootstrapping holds those whose seeds are not an answering broker.
	members, bootstrapping map[*member]struct{}
}

func newCluster(configured []string, log func() *slog.Logger) *cluster {
	return &cluster{
		configured: configured, log: log, identity: newIdentity(""), adopted: map[string]bool{}, down: map[string]bool{},
		members: map[*member]struct{}{}, bootstrapping: map[*member]struct{}{},
	}
}

func (c *cluster) beginAttempt() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.members) == 0 { // Otherwise the attempt has already begun, as in the restart of a region.
		c.identity = newIdentity("")
		clear(c.adopted)
	}
	c.forgetLocked()
}

func (c *cluster) forgetLocked() {
	c.answering, c.failed = nil, nil
	c.retryConfiguredLocked()
}

// retryConfiguredLocked gives the configured servers that have failed another try, unless they lead to another cluster.
func (c *cluster) retryConfiguredLocked() {
	maps.DeleteFunc(c.down, func(address string, _ bool) bool { return !c.refused[address] })
}

// rebootstrap returns the configured servers as the seeds of a member. The brokers that have answered are tried again
// only if all of those fail, because a job may have outlived its configured servers.
func (c *cluster) rebootstrap(m *member) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, address := range slices.Backward(c.answering) {
		c.failed = withFirst(c.failed, address)
	}
	c.answering = nil
	c.retryConfiguredLocked()
	m.bootstrapped, m.redirected = time.Now(), true
	c.reseedLocked(m)
	return m.seeds
}

// seedsLocked returns the best seeds. Of the answering brokers it returns only the most recent, because a broker
// that has left the cluster gets no more requests, and so never fails.
func (c *cluster) seedsLocked() []string {
	if len(c.answering) > 0 {
		return []string{c.answering[0]}
	}
	untried := slices.DeleteFunc(slices.Clone(c.configured), func(address string) bool { return c.down[address] })
	if len(untried) > 0 {
		return untried
	}
	// The configured servers may be gone permanently, while the other brokers return after an outage.
	others := slices.DeleteFunc(slices.Clone(c.failed), func(address string) bool { return c.down[address] })
	slices.Sort(others) // Further failures must not change the result.
	return slices.Concat(c.configured, others)
}

// reseedLocked chooses the seeds of a member. The caller must then call applySeeds, without the lock.
func (c *cluster) reseedLocked(m *member) {
	m.seeds = c.seedsLocked()
	if len(c.answering) > 0 {
		delete(c.bootstrapping, m)
	} else {
		c.bootstrapping[m] = struct{}{}
	}
}

func (c *cluster) seedsOf(m *member) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return m.seeds
}

func (c *cluster) join(m *member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[m] = struct{}{}
	c.reseedLocked(m)
}

func (c *cluster) leave(m *member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.members, m)
	delete(c.bootstrapping, m)
}

// noteAnswer records that a member has got an answer, and returns the members whose seeds have changed. advertised
// is false for a seed, which may be a load balancer.
func (c *cluster) noteAnswer(from *member, address string, advertised bool) (reseeded []*member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from.connected = true
	if c.refused[address] { // The server answers the handshake of each new connection.
		return nil
	}
	delete(c.down, address)
	if !advertised {
		return nil
	}
	c.answering = withFirst(c.answering, address)
	c.failed = without(c.failed, address)
	for m := range c.bootstrapping {
		// The server that has redirected a client may still answer its other requests.
		hasBootstrapped := m == from && !m.redirected
		if hasBootstrapped || time.Since(m.bootstrapped) >= bootstrapTime {
			c.reseedLocked(m)
			reseeded = append(reseeded, m)
		}
	}
	return reseeded
}

// noteFailure records that a member could not reach an address. It returns the members whose seeds have changed, and
// the members that should ask whether the broker is still part of the cluster.
func (c *cluster) noteFailure(from *member, address string, advertised bool) (reseeded, outdated []*member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasAnswering := slices.Contains(c.answering, address)
	if wasAnswering {
		c.answering = without(c.answering, address)
		c.failed = withFirst(c.failed, address)
	}
	if slices.Contains(c.configured, address) {
		c.down[address] = true
	}
	for m := range c.members {
		if slices.Contains(m.seeds, address) {
			c.reseedLocked(m)
			reseeded = append(reseeded, m)
		}
		missedAdvertised := advertised && m == from
		if m.connected && (wasAnswering || missedAdvertised) {
			outdated = append(outdated, m)
		}
	}
	return reseeded, outdated
}

// withFirst moves or adds an address to the front, and keeps maxRemembered addresses.
func withFirst(addresses []string, address string) []string {
	addresses = slices.Insert(without(addresses, address), 0, address)
	return addresses[:min(len(addresses), maxRemembered)]
}

func without(addresses []string, address string) []string {
	return slices.DeleteFunc(addresses, func(other string) bool { return other == address })
}
