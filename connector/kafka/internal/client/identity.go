package client

// This file keeps the clients of an attempt with one cluster. An address can pass to a broker of another cluster, as
// when a pod's IP address is reused, and that cluster may have the same topics and accept the same login.

import (
	"fmt"
	"net"
	"slices"
	"time"
)

// identity is what the connections of an attempt have shown about the id of their cluster.
type identity struct {
	// id is empty until a server has reported one.
	id string
	// admitted has the time of the last admission of each address that has reported id.
	admitted map[string]time.Time
	// refused holds the addresses whose last connection has reported another id.
	refused map[string]bool
}

func newIdentity(id string) identity {
	return identity{id: id, admitted: map[string]time.Time{}, refused: map[string]bool{}}
}

// otherClusterError is the cause of a refused connection.
type otherClusterError struct{ address, id, want string }

// Temporary makes the client library repeat the request, instead of failing a producer's records.
func (otherClusterError) Temporary() bool { return true }

func (e otherClusterError) Error() string {
	return fmt.Sprintf("%s leads to the Kafka cluster %.64q instead of %.64q", e.address, e.id, e.want)
}

// failedDial gives the refusal of a connection the form of a failed dial. The library then looks up its coordinators
// again, and noteFailure replaces the address among the seeds of all clients.
func failedDial(cause error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: cause} }

// admit decides whether a client may use a new connection, whose server has reported an id. It logs each change.
func (c *cluster) admit(address, id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case id == "":
		delete(c.refused, address)
		return nil
	case c.id == "":
		c.id = id
	case id == c.id:
	case c.hasStrayedLocked(address):
		c.refuseLocked(address, id)
		return failedDial(otherClusterError{address, id, c.id})
	default:
		c.adoptLocked(address, id)
	}
	c.admitted[address] = time.Now()
	delete(c.refused, address)
	return nil
}

// hasStrayedLocked reports whether an address with another id must be refused.
func (c *cluster) hasStrayedLocked(address string) bool {
	// A proxy may report other ids than the brokers behind it, or one for each broker. A new address is therefore
	// suspect only if two addresses have agreed on the id.
	if _, changed := c.admitted[address]; !changed && len(c.admitted) < 2 {
		return false
	}
	if !slices.Contains(c.configured, address) {
		return true
	}
	// The configured servers define the cluster, but not one of them alone while another address may still lead to it.
	// A server that has failed before this address was refused may have returned since.
	mayAnswer := func(other string) bool {
		countsAsDown := c.down[other] && c.refused[address]
		return other != address && !c.refused[other] && !countsAsDown
	}
	return slices.ContainsFunc(c.answering, mayAnswer) || slices.ContainsFunc(c.configured, mayAnswer)
}

// refuseLocked forgets an address.
func (c *cluster) refuseLocked(address, id string) {
	c.answering = without(c.answering, address)
	c.failed = without(c.failed, address)
	if c.refused[address] {
		return
	}
	c.refused[address] = true
	c.retryConfiguredLocked()
	c.log().Warn("the address of a Kafka broker now leads to another cluster, so the job no longer uses it; if the job "+
		"then makes no progress, correct the broker's advertised.listeners or the DNS record",
		"address", address, "cluster", c.id, "other_cluster", id)
}

// adoptLocked continues with another cluster.
func (c *cluster) adoptLocked(address, id string) {
	if !c.adopted[id] { // Servers that disagree would otherwise cause a warning for each connection.
		c.adopted[id] = true
		c.log().Warn("the configured Kafka servers now lead to another cluster, and the job continues with it; the "+
			"offsets and transactions of the former cluster do not apply there. If that is not intended, stop the job "+
			"and correct kafka.bootstrap.servers or the DNS records",
			"address", address, "cluster", id, "former_cluster", c.id)
	}
	c.identity = newIdentity(id)
	c.forgetLocked()
}

// admittedWithin reports whether the last connection to an address was admitted, within a period before now.
func (c *cluster) admittedWithin(address string, period time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.refused[address] && time.Since(c.admitted[address]) < period
}
