package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// WithJobConfig returns c completed by the settings that ctx carries. It does not
// change c, which all subtasks share. If the settings are unusable, opening a client
// of the result fails.
func (c *Config) WithJobConfig(ctx context.Context) *Config {
	s := jobcontext.From(ctx).Kafka
	if s == nil || c.Configured || c.Err != nil {
		return c
	}
	complete := *c
	complete.Configured = true
	if len(s.Brokers) > 0 && (!c.ServersInCode || s.BrokersOverrideCode) {
		complete.Servers = s.Brokers
	}
	if err := complete.addSecurity(s); err != nil {
		complete.Err = connector.Fatal(fmt.Errorf("kafka client for %s: %w", complete.Addresses(), err))
	}
	if compression, ok := compressions[s.Compression]; ok {
		complete.Opts = slices.Concat([]kgo.Opt{kgo.ProducerBatchCompression(compression)}, complete.Opts)
	}
	if s.ClientID != "" {
		complete.Opts = slices.Concat([]kgo.Opt{kgo.ClientID(s.ClientID)}, complete.Opts)
	}
	return &complete
}

var compressions = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// addSecurity adds the options for TLS and SASL. Options set in code take precedence.
func (c *Config) addSecurity(s *jobcontext.Kafka) error {
	var opts []kgo.Opt
	if s.TLS {
		dial, err := c.tlsOption(s)
		if err != nil {
			return err
		}
		opts = append(opts, dial)
	}
	if s.Mechanism != "" && !c.hasLogin() {
		mechanism, err := saslMechanism(s)
		if err != nil {
			return err
		}
		opts = append(opts, kgo.SASL(mechanism))
	}
	c.Opts = slices.Concat(opts, c.Opts)
	if c.token != nil {
		c.Opts[len(opts)+c.tokenAt] = kgo.SASL(oauthMechanism(c.token, s.Extensions))
	}
	return nil
}

// hasLogin reports whether the code has set a SASL mechanism. The client library
// would keep a second mechanism as a fallback instead of replacing the first.
func (c *Config) hasLogin() bool {
	cl, err := c.openAsGiven(nil, nil)
	if err != nil {
		return false // The caller's own client reports the error.
	}
	defer cl.Close()
	return usesLogin(cl)
}
