package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/jobcontext"
)

// IgnoreJobConfig makes a source or sink ignore the kafka.* keys of the job's
// configuration. Use it for a second cluster, which must not receive the first
// cluster's credentials. A source still shares kafka.source.memory with the others.
func IgnoreJobConfig() ClientOption {
	return ClientOption{func(c *client) { c.configured = true }}
}

// withJobConfig returns c completed by the settings that ctx carries. It does not
// change c, which all subtasks share. If the settings are unusable, opening a client
// of the result fails.
func (c *client) withJobConfig(ctx context.Context) *client {
	s := jobcontext.KafkaFrom(ctx)
	if s == nil || c.configured || c.err != nil {
		return c
	}
	complete := *c
	complete.configured = true
	if len(s.Brokers) > 0 && (!c.serversInCode || s.BrokersOverrideCode) {
		complete.servers = s.Brokers
	}
	if err := complete.addSecurity(s); err != nil {
		complete.err = connector.Fatal(fmt.Errorf("kafka client for %s: %w", complete.addresses(), err))
	}
	return &complete
}

// addSecurity adds the options for TLS and SASL. Options set in code take precedence.
func (c *client) addSecurity(s *jobcontext.Kafka) error {
	var opts []kgo.Opt
	if s.TLS {
		config, err := tlsConfig(s)
		if err != nil {
			return err
		}
		opts = append(opts, kgo.DialTLSConfig(config))
	}
	if s.Mechanism != "" && !c.hasLogin() {
		mechanism, err := saslMechanism(s)
		if err != nil {
			return err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	c.opts = slices.Concat(opts, c.opts)
	return nil
}

// hasLogin reports whether the code has set a SASL mechanism. The client library
// would keep a second mechanism as a fallback instead of replacing the first.
func (c *client) hasLogin() bool {
	cl, err := c.open()
	if err != nil {
		return false // The caller's own client reports the error.
	}
	defer cl.Close()
	mechanisms, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism)
	return len(mechanisms) > 0
}

// withJobConfig returns a copy of c whose client has the job's settings.
func (c *sourceConfig) withJobConfig(ctx context.Context) *sourceConfig {
	complete := *c
	complete.client = *c.client.withJobConfig(ctx)
	return &complete
}

// withJobConfig returns a copy of c whose client has the job's settings.
func (c *sinkConfig) withJobConfig(ctx context.Context) *sinkConfig {
	complete := *c
	complete.client = *c.client.withJobConfig(ctx)
	complete.applyTopicKey(ctx)
	return &complete
}

// fetchBudget returns the budget that a reader shares with the other readers.
func (c *sourceConfig) fetchBudget(ctx context.Context) *jobcontext.FetchBudget {
	if s := jobcontext.KafkaFrom(ctx); s != nil && s.Fetches != nil {
		return s.Fetches
	}
	return c.ownBudget
}

// applyTopicKey applies the key bad-records.ID.topic.
func (c *sinkConfig) applyTopicKey(ctx context.Context) {
	keys := jobcontext.BadRecordsFrom(ctx)
	switch topic := keys.Topic.Use(); topic {
	case "":
	case c.topic, c.markerTopic:
		c.err = invalid(fmt.Sprintf("kafka sink: bad-records.%s.topic is %s, which the sink uses for its records or markers; name another topic", keys.Operator, topic))
	default:
		c.skipUnwritable, c.deadLetterTopic = true, topic
	}
}
