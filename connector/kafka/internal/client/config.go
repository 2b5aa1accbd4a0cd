package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
)

// Config holds the settings for connecting to a cluster.
type Config struct {
	Servers      []string
	Opts         []kgo.Opt
	StartTimeout time.Duration
	MaxPause     time.Duration // longest backoff between tries to end a transaction
	WarnAfter    time.Duration // how long a commit may fail before the first warning
	// createMu is held while a client is created: the library modifies slices inside Opts, which
	// all subtasks share.
	createMu *sync.Mutex
	// ConnLog is the logger of the clients. A client with a logger of its own must forward to it.
	ConnLog *connectionLog
	// clusters, logins and throttles are shared by all subtasks and attempts of a source or sink.
	clusters  *clusters
	logins    *logins
	throttles *throttles
	// token is the function of kafka.OAuthBearer, or nil. tokenAt is the index of its login in Opts.
	token   func(context.Context) (string, error)
	tokenAt int

	// ServersInCode is true if kafka.Brokers has set the servers.
	ServersInCode bool
	// Configured is true if the job's configuration was applied, or is ignored.
	Configured bool
	// Err is an invalid option. It is returned when a client is opened.
	Err error
}

// idleTimeout is how long an unused connection stays open. Some clients send requests only
// once per checkpoint interval. Brokers wait 10 minutes by default.
const idleTimeout = 9 * time.Minute

// NewConfig returns the default settings.
func NewConfig() Config {
	return Config{
		Servers: []string{"localhost:9092"}, StartTimeout: 30 * time.Second, MaxPause: time.Second, WarnAfter: 10 * time.Second,
		createMu: &sync.Mutex{}, ConnLog: &connectionLog{}, logins: &logins{}, throttles: &throttles{},
		clusters: &clusters{byServers: map[string]*cluster{}},
	}
}

// Open creates a client from the user's options and opts, which take precedence. It does not
// connect.
func (c *Config) Open(opts ...kgo.Opt) (*kgo.Client, error) {
	return c.OpenWith(nil, opts)
}

// OpenWith is Open with defaults that the user's options may change.
func (c *Config) OpenWith(defaults, opts []kgo.Opt) (*kgo.Client, error) {
	given, err := c.openAsGiven(defaults, opts)
	if err != nil {
		return nil, err
	}
	given.Close() // Options are opaque, so only a client shows their values.
	return c.openAsGiven(defaults, slices.Concat(opts, c.newDialer(given).options()))
}

// openAsGiven is OpenWith with the dialer that the options select.
func (c *Config) openAsGiven(defaults, opts []kgo.Opt) (*kgo.Client, error) {
	if c.Err != nil {
		return nil, c.Err
	}
	seeds := &member{}
	common := []kgo.Opt{
		kgo.ConnIdleTimeout(idleTimeout),
		kgo.SeedBrokers(c.Servers...),
		// Discovery and the topic checks need current metadata.
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.WithLogger(c.ConnLog),
		kgo.WithHooks(c.ConnLog, c.logins, c.throttles, seeds),
		kgo.OnRebootstrapRequired(seeds.rebootstrap),
	}
	all := slices.Concat(common, defaults, c.Opts, opts)
	c.createMu.Lock()
	cl, err := kgo.NewClient(all...)
	c.createMu.Unlock()
	if err != nil {
		return nil, connector.Fatal(fmt.Errorf("kafka client for %s: %w", c.Addresses(), err))
	}
	seeds.join(c.clusters, cl)
	return cl, nil
}

// Addresses returns the bootstrap servers, for messages.
func (c *Config) Addresses() string { return strings.Join(c.Servers, ",") }

// Unreachable returns the error for a request that has not succeeded within a timeout.
func (c *Config) Unreachable(within time.Duration, err error) error {
	var missing *MissingTopicError
	if errors.As(err, &missing) {
		return fmt.Errorf("%w (waited %v)", err, within)
	}
	if text, ok := c.ConnLog.recent(within+time.Second, err); ok {
		err = fmt.Errorf("%w (%s)", err, text)
	} else if quota := c.Throttled(within); quota != nil {
		return fmt.Errorf("kafka at %s did not answer within %v: %w; %w", c.Addresses(), within, err, quota)
	}
	return fmt.Errorf("kafka at %s did not answer within %v: %w; check that the brokers are running and reachable, that the addresses (kafka.Brokers or kafka.bootstrap.servers) are correct, and that the TLS and SASL settings (kafka.Client or kafka.security.protocol) match the brokers", c.Addresses(), within, err)
}

// ErrStartTimeout is the cause of a context from WithStartTimeout whose own timeout has expired.
var ErrStartTimeout = errors.New("the StartTimeout has expired")

// WithStartTimeout returns a context that ends after the StartTimeout.
func (c *Config) WithStartTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.StartTimeout, ErrStartTimeout)
}

// Interrupted returns an error if a context from WithStartTimeout has ended because its parent has,
// and nil otherwise. Such an end is no evidence about the brokers, but last, the error of the last
// try, may be, so it is included.
func (c *Config) Interrupted(ctx context.Context, last error) error {
	cause := context.Cause(ctx)
	switch {
	case cause == nil || errors.Is(cause, ErrStartTimeout):
		return nil
	case last == nil || errors.Is(last, ctx.Err()):
		return fmt.Errorf("the wait for kafka at %s was interrupted: %w", c.Addresses(), cause)
	}
	return fmt.Errorf("the wait for kafka at %s was interrupted: %w; before that: %w", c.Addresses(), cause, last)
}

// RetryError returns the error of a retry loop whose context has ended. last is the error of the
// last try.
func (c *Config) RetryError(ctx context.Context, last error) error {
	if err := c.Interrupted(ctx, last); err != nil {
		return err
	}
	if answer := (*kerr.Error)(nil); errors.As(last, &answer) {
		return fmt.Errorf("after %v kafka at %s still returns: %w", c.StartTimeout, c.Addresses(), last)
	}
	return c.Unreachable(c.StartTimeout, last)
}

// Explain adds the state of the connections to the error of a request that has timed out.
func (c *Config) Explain(waited time.Duration, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return c.Unreachable(waited, err)
	}
	return err
}
