// Package natstest runs real NATS servers for a test, on free loopback ports. The variable WEIR_NATS names
// the program, which "scripts/nats/nats.sh install" builds. Without it, the test is skipped.
package natstest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// patience is how long a helper waits for the servers.
const patience = time.Minute

// Server is a server with JetStream. It is killed when its test ends.
type Server struct {
	// Name is the server's name in a cluster, and Address is HOST:PORT.
	Name, Address string
	// Store is the directory of its streams, or empty for a server without JetStream.
	Store string

	t       testing.TB
	dir     string
	process *exec.Cmd
}

// Start starts a server. settings are further lines of its configuration file.
func Start(t testing.TB, settings ...string) *Server {
	t.Helper()
	s := configure(t, "single", settings...)
	s.Restart()
	return s
}

// Cluster starts three servers.
func Cluster(t testing.TB) (servers []*Server) {
	t.Helper()
	routes := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
	for i, route := range routes {
		s := configure(t, fmt.Sprint("server-", i), fmt.Sprintf(`cluster { name: test, listen: %q, routes: ["nats://%s"] }`, route, strings.Join(routes, `", "nats://`)))
		s.Restart()
		servers = append(servers, s)
	}
	return servers
}

// HubAndLeaf starts a server with a JetStream domain, and a leaf node without JetStream whose default is that domain.
func HubAndLeaf(t testing.TB) (hub, leaf *Server) {
	t.Helper()
	address := freeAddress(t)
	hub = Start(t, "jetstream { domain: hub }", fmt.Sprintf("leafnodes { listen: %q }", address))
	leaf = configure(t, "leaf", `default_js_domain { "$G": hub }`, fmt.Sprintf(`leafnodes { remotes: [{url: "nats://%s"}] }`, address))
	leaf.Store = ""
	leaf.Restart()
	return hub, leaf
}

func configure(t testing.TB, name string, settings ...string) *Server {
	t.Helper()
	if os.Getenv("WEIR_NATS") == "" {
		t.Skip("WEIR_NATS is not set: no real server")
	}
	s := &Server{Name: name, Address: freeAddress(t), t: t, dir: t.TempDir()}
	s.Store = filepath.Join(s.dir, "store")
	config := fmt.Sprintf("server_name: %q\nlisten: %q\n%s\n", name, s.Address, strings.Join(settings, "\n"))
	if err := os.WriteFile(filepath.Join(s.dir, "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	return s
}

// freeAddress avoids the ports that the system gives to clients, which could take the port of a server that restarts.
// It holds the UDP port of the same number until the test ends, so that no other test takes the port of a killed server.
func freeAddress(t testing.TB) string {
	t.Helper()
	for range 100 {
		address := fmt.Sprint("127.0.0.1:", 21000+rand.N(11000))
		reservation, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		t.Cleanup(func() { reservation.Close() })
		if l, err := net.Listen("tcp", address); err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no port is free")
	return ""
}

// URL returns the server's URL.
func (s *Server) URL() string { return "nats://" + s.Address }

// Restart starts a server that was killed, and waits until it listens.
func (s *Server) Restart() {
	s.t.Helper()
	log := filepath.Join(s.dir, "log")
	_ = os.Remove(log) // It does not exist at the first start.
	s.process = exec.Command(os.Getenv("WEIR_NATS"), "--config", filepath.Join(s.dir, "config"), "--log", log)
	if s.Store != "" {
		s.process.Args = append(s.process.Args, "--jetstream", "--store_dir", s.Store)
	}
	s.process.Stderr, s.process.SysProcAttr = os.Stderr, endWithTest()
	if err := s.process.Start(); err != nil {
		s.t.Fatal(err)
	}
	Await(s.t, func(context.Context) error {
		if text := s.Log(); !strings.Contains(text, "Server is ready") {
			return fmt.Errorf("the server is not ready:\n%s", text)
		}
		return nil
	})
}

// Log returns what the server has logged since its last start.
func (s *Server) Log() string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "log")) // The server may not have created it yet.
	return string(text)
}

// Kill ends the server with SIGKILL, if it runs.
func (s *Server) Kill() {
	if p := s.process; p != nil && p.Process != nil {
		_, _ = p.Process.Kill(), p.Wait() // Both only report how it has ended.
	}
	s.process = nil
}

// Await repeats a request until it succeeds. Each try has a deadline.
func Await(t testing.TB, try func(context.Context) error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; <-time.After(10 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		err := try(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// Client is a client that fails its test on an error.
type Client struct {
	jetstream.JetStream
	t testing.TB
}

// Connect returns a client that reconnects until its test ends.
func Connect(t testing.TB, url string, opts ...nats.Option) Client {
	t.Helper()
	nc, err := nats.Connect(url, append(opts, nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	return Client{js, t}
}

// Create creates or changes a stream.
func (c Client) Create(config jetstream.StreamConfig) (s jetstream.Stream) {
	c.t.Helper()
	Await(c.t, func(ctx context.Context) (err error) {
		s, err = c.CreateOrUpdateStream(ctx, config)
		return err
	})
	return s
}

// Put stores a message for each value.
func (c Client) Put(subject string, values ...string) {
	c.t.Helper()
	Await(c.t, c.Conn().FlushWithContext)
	acks := make([]jetstream.PubAckFuture, len(values))
	for i, v := range values {
		var err error
		if acks[i], err = c.PublishAsync(subject, []byte(v), jetstream.WithStallWait(patience)); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			c.t.Fatal(err)
		}
	}
}

// Read returns the messages of a stream that match a filter, as a plain consumer receives them.
//
// A read that fails begins again with a new consumer. In a cluster, the first fetch can reach the client's server
// before that server has learned of the consumer, and a busy machine can let the consumer expire.
func (c Client) Read(stream, filter string) (messages []jetstream.Msg) {
	c.t.Helper()
	Await(c.t, func(ctx context.Context) error {
		consumer, err := c.createConsumerOnLeader(ctx, stream, filter)
		if err != nil {
			return err
		}
		messages, err = fetchPending(consumer)
		return err
	})
	return messages
}

// createConsumerOnLeader returns an error if the cluster has placed the consumer on another server.
func (c Client) createConsumerOnLeader(ctx context.Context, stream, filter string) (jetstream.Consumer, error) {
	s, err := c.Stream(ctx, stream)
	if err != nil {
		return nil, err
	}
	consumer, err := s.CreateConsumer(ctx, jetstream.ConsumerConfig{
		FilterSubject: filter,
		AckPolicy:     jetstream.AckNonePolicy,
		MemoryStorage: true,
		Replicas:      1,
	})
	if err != nil {
		return nil, err
	}
	on, leader := consumer.CachedInfo().Cluster, s.CachedInfo().Cluster
	if s.CachedInfo().Config.Replicas > 1 && on.Leader != leader.Leader {
		return nil, fmt.Errorf("the consumer is on %s, which may lag behind %s", on.Leader, leader.Leader)
	}
	return consumer, nil
}

// fetchPending returns the messages that were pending when the consumer was created.
func fetchPending(consumer jetstream.Consumer) (messages []jetstream.Msg, err error) {
	for n := int(consumer.CachedInfo().NumPending); len(messages) < n; {
		before := len(messages)
		batch, err := consumer.Fetch(min(n-before, 5000))
		if err != nil {
			return nil, err
		}
		for m := range batch.Messages() {
			messages = append(messages, m)
		}
		if err := batch.Error(); err != nil {
			return nil, fmt.Errorf("read %d of %d messages: %w", len(messages), n, err)
		}
		if len(messages) == before {
			return nil, fmt.Errorf("read only %d of %d messages", len(messages), n)
		}
	}
	return messages, nil
}

// Values returns the data of the messages that Read returns.
func (c Client) Values(stream, filter string) (values []string) {
	c.t.Helper()
	for _, m := range c.Read(stream, filter) {
		values = append(values, string(m.Data()))
	}
	return values
}
