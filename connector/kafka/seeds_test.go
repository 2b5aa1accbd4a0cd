//go:build long

package kafka

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// balancer is the address of a bootstrap server that is not a broker. Only a switchboard resolves it.
const balancer = "127.0.0.1:1"

// switchboard is the network between a job and in-process brokers. A connection to a silent address times out at
// once and is counted, so that tests count the waits of 10 s without spending them.
type switchboard struct {
	mu sync.Mutex
	// routes has the server behind the address balancer, and behind each address that has passed to another server.
	routes   map[string]string
	silent   map[string]bool
	conns    map[string][]net.Conn
	timeouts int
}

func newSwitchboard(c *cluster) *switchboard {
	routes := map[string]string{balancer: c.servers[0]}
	return &switchboard{routes: routes, silent: map[string]bool{}, conns: map[string][]net.Conn{}}
}

func (s *switchboard) dial(ctx context.Context, network, address string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	target := cmp.Or(s.routes[address], address)
	if s.silent[address] || s.silent[target] {
		s.timeouts++
		return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, target)
	if err == nil {
		s.conns[address] = append(s.conns[address], conn)
	}
	return conn, err
}

// silence also ends the open connections to the addresses.
func (s *switchboard) silence(addresses ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, address := range addresses {
		s.silent[address] = true
		s.disconnectLocked(address)
	}
}

// reroute lets addresses lead to another server, and ends the open connections to them.
func (s *switchboard) reroute(target string, addresses ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, address := range addresses {
		s.routes[address] = target
		s.disconnectLocked(address)
	}
}

func (s *switchboard) disconnectLocked(address string) {
	for _, conn := range s.conns[address] {
		_ = conn.(*net.TCPConn).CloseRead() // The client may have closed it.
		_ = conn.(*net.TCPConn).CloseWrite()
	}
}

func (s *switchboard) balanceTo(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.routes[balancer] = address
}

func (s *switchboard) counts() (timeouts, toBalancer int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.timeouts, len(s.conns[balancer])
}

// fanOutJob has each kind of client: a source with a group, a table source, and a sink for each delivery.
type fanOutJob struct {
	*cluster
	*switchboard
	handle  *runner.Handle
	in      string
	outputs []string
	written int
}

func startFanOutJob(c *cluster, servers ...string) *fanOutJob {
	return startFanOutJobWith(c, nil, servers...)
}

func startFanOutJobWith(c *cluster, opts []kgo.Opt, servers ...string) *fanOutJob {
	j := &fanOutJob{cluster: c, switchboard: newSwitchboard(c), in: c.topic(2)}
	j.outputs = []string{c.topic(2), c.topic(2), c.topic(2)}
	brokers := Brokers(servers...)
	pause := kgo.RetryBackoffFn(func(int) time.Duration { return minPause })
	network := Client(append(opts, kgo.Dialer(j.dial), pause)...)
	j.handle = c.startJob(time.Hour, func(job *stream.Job) {
		in := stream.From(job, "in", Source(j.in, text{}, brokers, network, Group(j.in), DiscoverEvery(100*time.Millisecond)))
		stream.To(in, "exact", Sink(j.outputs[0], text{}, brokers, network, quick, ExactlyOnce("p")))
		stream.To(in, "logged", Sink(j.outputs[1], text{}, brokers, network, quick).WriteAhead("p"))
		stream.To(in, "plain", Sink(j.outputs[2], text{}, brokers, network))
		rows := stream.From(job, "rows", TableSource(j.in, text{}, text{}, brokers, network))
		stream.To(rows, "no-rows", connector.Discard[connector.Upsert[string, string]]())
	})
	j.round()
	return j
}

// startJob starts a job with two subtasks that must not restart.
func (c *cluster) startJob(interval time.Duration, build func(*stream.Job)) *runner.Handle {
	c.Helper()
	log := slog.New(slog.NewTextHandler(c.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	handle, err := runner.Start(c.Context(), fmt.Sprint("job", time.Now().UnixNano()), build,
		runner.WithParallelism(2), runner.WithLogger(log),
		runner.WithOption("restart-strategy.type", "none"), runner.WithOption("execution.checkpointing.dir", c.TempDir()),
		runner.WithOption("execution.checkpointing.interval", fmt.Sprint(interval.Milliseconds(), " ms")))
	c.mustWrite(err)
	c.Cleanup(func() {
		handle.Cancel()
		if err := handle.Wait(); c.Failed() {
			c.Log("the job ended with:", err)
		}
	})
	return handle
}

// round passes a record through each partition, and takes a checkpoint.
func (j *fanOutJob) round() {
	j.Helper()
	for part := range int32(2) {
		j.record(&kgo.Record{Topic: j.in, Partition: part, Key: []byte("k"), Value: []byte(strconv.Itoa(j.written))})
		j.written++
	}
	j.eventually(func() bool { return j.handle.Status().RecordsIn == int64(2*j.written) })
	_, err := j.handle.Checkpoint(j.deadline())
	j.mustWrite(err)
}

// add adds a broker and returns its address.
func (j *fanOutJob) add() string {
	_, port, err := j.fake.AddNode(-1, 0)
	j.mustWrite(err)
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

// moveLeadersTo makes a broker the leader of all partitions that the job reads and writes.
func (j *fanOutJob) moveLeadersTo(node int32) {
	for _, topic := range append([]string{j.in}, j.outputs...) {
		for part := range int32(2) {
			j.mustWrite(j.fake.MoveTopicPartition(topic, part, node))
		}
	}
}

// remove takes one of the first brokers out of the cluster, and makes its address silent.
func (j *fanOutJob) remove(node int32) {
	j.mustWrite(j.fake.RemoveNode(node))
	j.silence(j.servers[node])
}

// wantPace waits for 10 checkpoints in a row during which no client has tried a silent address.
// It then checks the output.
func (j *fanOutJob) wantPace() {
	j.Helper()
	for rounds, clean := 0, 0; clean < 10; rounds++ {
		before, _ := j.counts()
		j.round()
		clean++
		if after, _ := j.counts(); after > before {
			clean = 0
		}
		if rounds == 100 {
			j.Fatalf("after %d checkpoints, clients still wait for a silent server", rounds)
		}
	}
	now := connect(j.T, &cluster{T: j.T, fake: j.fake, servers: j.fake.ListenAddrs()})
	for _, topic := range j.outputs {
		now.eventually(func() bool { return len(now.committed(topic)) >= j.written })
		got, want := now.committed(topic), numbers(0, j.written)
		slices.Sort(got)
		slices.Sort(want)
		wantValues(j.T, got, want...)
	}
	now.eventually(func() bool {
		offsets, _ := now.adm.FetchOffsets(j.Context(), j.in)
		last, _ := offsets.Lookup(j.in, 1)
		return last.At == int64(j.written/2)
	})
}

// The machine of one of three bootstrap servers is down, and the other brokers lead all partitions.
func TestTransactionsKeepTheirPaceWhileOneBrokerIsDown(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(3))
	j := startFanOutJob(c, c.servers...)
	j.remove(0)
	j.wantPace()
}

func TestJobOutlivesAllItsBootstrapServers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(2))
	j := startFanOutJob(c, c.servers...)
	for node := range int32(2) {
		j.add()
		// No client can outlive all brokers that it has heard of, and it hears of a new one only when it needs it.
		j.moveLeadersTo(node + 2)
		j.round()
		j.remove(node)
		j.round()
	}
	j.wantPace()
}

func TestJobOutlivesItsLoadBalancer(t *testing.T) {
	t.Parallel()
	j := startFanOutJob(newCluster(t), balancer)
	j.silence(balancer)
	j.wantPace()
}

func TestClientsReturnToTheBootstrapServersWhenNoBrokerAnswers(t *testing.T) {
	t.Parallel()
	j := startFanOutJob(newCluster(t), balancer)
	j.silence(j.servers[0]) // The clients cannot learn of the new broker from the old one.
	j.balanceTo(j.add())
	j.remove(0)
	j.wantPace()
}

func TestEachAttemptStartsFromTheBootstrapServers(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	network, topic := newSwitchboard(c), c.topic(1)
	c.put(topic, 0, "a")
	// The client's own option replaces kafka.Brokers.
	options := Client(kgo.Dialer(network.dial), kgo.SeedBrokers(balancer))
	source, sink := Source(topic, text{}, Until(Latest()), options), Sink(c.topic(1), text{}, options)
	for attempt := range 2 {
		_, before := network.counts()
		wantValues(t, c.read(source, 1), "a")
		_, between := network.counts()
		c.mustWrite(writeBatches(c, sink, &connectortest.Context{}, []string{"a"}))
		if _, after := network.counts(); between == before || after == between {
			t.Errorf("attempt %d: the source connected %d times to the bootstrap server, and the sink %d times",
				attempt, between-before, after-between)
		}
	}
}

// One of three real brokers stops answering, and its connections stay open.
func TestRealSilentBroker(t *testing.T) { t.Run("cluster", testSilentBroker) }

func testSilentBroker(t *testing.T) {
	dir := os.Getenv("WEIR_KAFKA_CLUSTER")
	if dir == "" {
		t.Skip("set WEIR_KAFKA_CLUSTER to the directory of three brokers of scripts/kafka/kafka.sh")
	}
	c := realCluster(t)
	var brokers kadm.BrokerDetails
	awaitBrokers := func(n int) {
		c.eventually(func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			brokers, _ = c.adm.ListBrokers(ctx)
			return len(brokers) == n
		})
	}
	awaitBrokers(3)
	var servers []string
	for _, broker := range brokers {
		servers = append(servers, net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))))
	}
	topic := fmt.Sprint("silent-", time.Now().UnixNano())
	_, err := c.adm.CreateTopic(t.Context(), 6, 3, nil, topic)
	c.mustWrite(err)
	job := c.startJob(time.Second, func(job *stream.Job) {
		in := stream.From(job, "in", datagen.Source(-1, func(n int64) string { return fmt.Sprint(n) }, datagen.Rate(100)))
		key := StringKey(func(s string) string { return s })
		stream.To(in, "out", KeyedSink(topic, key, text{}, Brokers(servers...), ExactlyOnce("p")))
	})
	// pace counts the checkpoints of 30 s. It begins when the requests that are in flight now have ended.
	pace := func() int64 {
		began := job.Status().Checkpoints
		for ctx, waited := t.Context(), time.Now(); job.Status().Checkpoints < began+3; backoff.Sleep(ctx, minPause) {
			if time.Since(waited) > 2*time.Minute {
				t.Fatalf("the job completes no checkpoints: %+v", job.Status())
			}
		}
		before := job.Status().Checkpoints
		backoff.Sleep(t.Context(), 30*time.Second)
		return job.Status().Checkpoints - before
	}
	usual := max(pace(), 20) // Cold brokers on a busy machine must not make the test lenient.

	signal := func(command string) {
		out, err := exec.CommandContext(t.Context(), "../../scripts/kafka/kafka.sh", command, dir, "3").CombinedOutput()
		if err != nil {
			t.Fatalf("%s broker 3: %v: %s", command, err, out)
		}
	}
	signal("pause")
	defer awaitBrokers(3)
	defer signal("resume")
	awaitBrokers(2) // The controller moves the leaders in the step that removes the broker.
	moved := time.Now()
	// A busy machine may spoil one count. A client that keeps asking the silent broker spoils all.
	for range 3 {
		got := pace()
		t.Logf("%d of %d checkpoints, in the 30 s until %v after the leaders have moved",
			got, usual, time.Since(moved).Round(time.Second))
		if 10*got >= 9*usual {
			return
		}
	}
	t.Error("the job completes less than 0.9 of its usual checkpoints")
}
