package devbroker

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/base/humanize"
)

// MaxPartitions is the largest number of partitions that CreateTopic accepts. Each partition keeps
// two files open.
const MaxPartitions = 1000

// Config describes a broker. The zero value keeps its data in memory and listens on a free port.
type Config struct {
	// Port is the TCP port on 127.0.0.1. With 0, the system chooses a port.
	Port int
	// Dir is the data directory. It must be missing, empty or the directory of an earlier broker.
	// With "", the data is kept in memory.
	Dir string
	// Topics maps the topics that must exist to their numbers of partitions.
	Topics map[string]int
	// Log receives a line for each warning and for each topic that is created on first use. Calls do
	// not overlap, and none follows Close. Nil discards the lines.
	Log func(line string)
}

// Broker is a running broker. It creates a topic with one partition when a client first asks for
// the topic by name, and it deletes records only from topics that set a retention of their own.
type Broker struct {
	cluster *kfake.Cluster
	addr    string
	log     *logger
	unlock  func() error
}

// ErrListen is wrapped by the error of Start if the port is not available.
var ErrListen = errors.New("the broker cannot listen")

// Start starts a broker. The caller must close it.
func Start(c Config) (*Broker, error) {
	listener, err := net.Listen("tcp", Addr(c.Port))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrListen, err)
	}
	b := &Broker{addr: listener.Addr().String(), log: &logger{write: c.Log}, unlock: func() error { return nil }}
	if err := b.open(c.Dir, listener); err != nil {
		_ = listener.Close() // kfake may have closed it.
		return nil, errors.Join(err, b.unlock())
	}
	for name, partitions := range c.Topics {
		if err := b.CreateTopic(name, partitions); err != nil {
			return nil, errors.Join(err, b.Close())
		}
	}
	b.cluster.ControlKey(kmsg.Metadata.Int16(), b.createOnFirstUse)
	return b, nil
}

func (b *Broker) open(dir string, listener net.Listener) error {
	if dir != "" {
		unlock, err := lockDir(dir)
		if err != nil {
			return err
		}
		b.unlock = unlock
		if err := recoverDir(dir, b.log.printf); err != nil {
			return unreadable(dir, err)
		}
	}
	var err error
	b.cluster, err = kfake.NewCluster(
		kfake.NumBrokers(1),
		kfake.ListenFn(func(string, string) (net.Listener, error) { return listener, nil }),
		kfake.DataDir(dir),
		kfake.DefaultNumPartitions(1),
		kfake.WithLogger(b.log),
		// The timestamp of a job's output is its event time, which may be far in the past.
		kfake.BrokerConfigs(map[string]string{"log.retention.ms": "-1", "offsets.retention.minutes": strconv.Itoa(100 * 365 * 24 * 60)}),
	)
	if err != nil && dir != "" {
		return unreadable(dir, err)
	}
	return err
}

// Addr returns the address of the broker that listens on a port.
func Addr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Addr returns the broker's address as HOST:PORT.
func (b *Broker) Addr() string { return b.addr }

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// CheckTopic returns an error if Kafka would refuse a topic's name. kfake accepts any name.
func CheckTopic(name string) error {
	if !topicName.MatchString(name) || name == "." || name == ".." {
		return fmt.Errorf("invalid topic name %q: use 1 to 249 ASCII letters, digits, dots, underscores and hyphens", name)
	}
	return nil
}

// CreateTopic creates a topic. An existing topic is an error only if it has another number of
// partitions.
func (b *Broker) CreateTopic(name string, partitions int) error {
	if err := CheckTopic(name); err != nil {
		return err
	}
	if partitions < 1 || partitions > MaxPartitions {
		return fmt.Errorf("topic %s cannot have %d partitions: choose a number from 1 to %d", name, partitions, MaxPartitions)
	}
	switch err := b.cluster.CreateTopic(name, int32(partitions), nil); {
	case errors.Is(err, kerr.TopicAlreadyExists):
		if n := len(b.cluster.PartitionInfos(name)); n != partitions {
			return fmt.Errorf("topic %s already exists with %s, not %d; keep that number, or use another name", name, humanize.Count(n, "partition"), partitions)
		}
	case errors.Is(err, kerr.InvalidTopicException):
		return fmt.Errorf("topic %s differs from an existing topic only in dots and underscores; use another name", name)
	case err != nil:
		return fmt.Errorf("creating topic %s: %w", name, err)
	}
	return nil
}

// createOnFirstUse creates the missing topics of a metadata request, which kfake then answers.
// kfake's own option does not serve: Weir's connector does not ask for topics to be created, and
// kfake records such topics on disk only later.
func (b *Broker) createOnFirstUse(req kmsg.Request) (_ kmsg.Response, _ error, handled bool) {
	for _, t := range req.(*kmsg.MetadataRequest).Topics {
		if t.Topic == nil || *t.Topic == "" || b.cluster.TopicInfo(*t.Topic) != nil {
			continue
		}
		if err := b.CreateTopic(*t.Topic, 1); err != nil {
			b.log.printf("warning: %v", err)
		} else {
			b.log.printf("created topic %s with 1 partition", *t.Topic)
		}
	}
	return nil, nil, false
}

// Close stops the broker and releases its directory. Call it once.
func (b *Broker) Close() error {
	b.cluster.Close()
	b.log.close()
	return b.unlock()
}

// logger serializes the lines for Config.Log, and implements kfake.Logger.
type logger struct {
	mu    sync.Mutex
	write func(string)
}

func (l *logger) printf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.write != nil {
		l.write(fmt.Sprintf(format, args...))
	}
}

func (l *logger) Logf(level kfake.LogLevel, format string, args ...any) {
	// kfake warns about every commit that takes more than 5 ms.
	if level <= kfake.LogLevelWarn && !strings.Contains(format, "EndTxn slow") {
		l.printf("warning: %s", fmt.Sprintf(format, args...))
	}
}

func (l *logger) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.write = nil
}
