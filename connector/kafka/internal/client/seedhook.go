package client

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// member is the hook that reports the answers and failures of one client to its cluster, and passes the seeds that
// the cluster chooses to that client.
type member struct {
	OwnHook
	// cluster is nil until join has set client and bootstrapped.
	cluster atomic.Pointer[cluster]
	client  *kgo.Client

	// The cluster's lock guards seeds and connected, which is true once the client has got an answer.
	seeds     []string
	connected bool
	// It also guards bootstrapped, the time at which the client was opened or redirected. redirected is true once a
	// server has answered REBOOTSTRAP_REQUIRED.
	bootstrapped time.Time
	redirected   bool

	// applyMu guards applied, the seeds that the client has.
	applyMu sync.Mutex
	applied []string
}

// configuredServers reads the servers from a client, because the user's options may have replaced Config.Servers.
func configuredServers(cl *kgo.Client) []string {
	return slices.Clone(cl.OptValue(kgo.SeedBrokers).([]string))
}

// join adds a new client to its cluster.
func (m *member) join(cs *clusters, cl *kgo.Client) {
	configured := configuredServers(cl)
	m.client, m.bootstrapped, m.applied = cl, time.Now(), configured
	c := cs.get(configured)
	m.cluster.Store(c)
	c.join(m)
	m.applySeeds()
}

// applySeeds passes changed seeds to the client, which closes its connections to the former seeds.
func (m *member) applySeeds() {
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	seeds := m.cluster.Load().seedsOf(m)
	if slices.Equal(seeds, m.applied) {
		return
	}
	m.applied = seeds
	_ = m.client.UpdateSeedBrokers(seeds...) // It fails only for a malformed address, and the library has used each.
}

// rebootstrap is the function of kgo.OnRebootstrapRequired. The library applies the seeds that it returns.
func (m *member) rebootstrap() ([]string, error) {
	c := m.cluster.Load()
	if c == nil {
		return nil, nil // The client still has the configured servers.
	}
	m.applyMu.Lock()
	defer m.applyMu.Unlock()
	m.applied = c.rebootstrap(m)
	return m.applied, nil
}

// OnClientClosed implements kgo.HookClientClosed.
func (m *member) OnClientClosed(*kgo.Client) { m.cluster.Load().leave(m) }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (m *member) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err != nil {
		m.failed(broker, err)
	}
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (m *member) OnBrokerE2E(broker kgo.BrokerMetadata, _ int16, e2e kgo.BrokerE2E) {
	if err := e2e.Err(); err != nil {
		m.failed(broker, err)
	} else if e2e.BytesRead > 0 {
		m.answered(broker)
	}
}

func (m *member) answered(broker kgo.BrokerMetadata) {
	c := m.cluster.Load()
	if c == nil {
		return
	}
	for _, other := range c.noteAnswer(m, AddressOf(broker), isAdvertised(broker)) {
		other.applySeeds()
	}
}

func (m *member) failed(broker kgo.BrokerMetadata, err error) {
	c := m.cluster.Load()
	if c == nil || m.client.Context().Err() != nil || !isUnreachable(err) {
		return
	}
	reseeded, outdated := c.noteFailure(m, AddressOf(broker), isAdvertised(broker))
	for _, other := range reseeded {
		other.applySeeds()
	}
	// A client sends requests to a broker that has left until its next refresh, by default for up to 5 minutes.
	for _, other := range outdated {
		other.client.ForceMetadataRefresh()
	}
}

// isAdvertised reports whether the address of a broker comes from the cluster's metadata. Seeds have negative ids.
func isAdvertised(broker kgo.BrokerMetadata) bool { return broker.NodeID >= 0 }

// isUnreachable reports whether err shows that a broker does not answer. It is false for a refused login, which any
// broker would refuse, and for a request that this process has interrupted.
func isUnreachable(err error) bool {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, context.Canceled) || HandshakeRemedy(err) != "" {
		return false
	}
	if _, ok := errors.AsType[credentialsError](err); ok {
		return false
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
