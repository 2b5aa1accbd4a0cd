package client

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
)

// probeLifetime is how long the result of a probe applies to further connections. It limits the logins that probes
// add. No server takes over the address of another in less time.
const probeLifetime = time.Second

// dialer connects as the user's options say, and adds the check of the cluster's id and the retry of logins.
type dialer struct {
	// given is a closed client with the user's options.
	given   *kgo.Client
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
	cluster *cluster
	logins  *logins
}

func (c *Config) newDialer(given *kgo.Client) dialer {
	return dialer{
		given: given, cluster: c.clusters.get(configuredServers(given)), logins: c.logins,
		dial: given.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)),
	}
}

// options returns the options that make a client use d.
func (d dialer) options() []kgo.Opt {
	dial := d.dialWrapped
	if d.exposesConnections() {
		dial = d.dialAndProbe
	}
	return []kgo.Opt{
		kgo.DialTLSConfig(nil), // The function d.dial includes TLS.
		kgo.Dialer(dial),
	}
}

// OwnHook is embedded in each hook of the connector that receives connections. Such a hook accepts wrapped ones.
type OwnHook struct{}

func (OwnHook) own() {}

// exposesConnections reports whether a hook of the program receives the connections. It may rely on their type, such as
// *tls.Conn, so they must not be wrapped.
func (d dialer) exposesConnections() bool {
	hooks, _ := d.given.OptValue(kgo.WithHooks).([]kgo.Hook)
	for _, hook := range hooks {
		switch hook.(type) {
		case interface{ own() }:
		case kgo.HookBrokerConnect, kgo.HookBrokerDisconnect:
			return true
		}
	}
	return false
}

// dialWrapped returns a connection that checks its cluster's id, and retries the logins above the broker's limit.
func (d dialer) dialWrapped(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if usesLogin(d.given) {
		conn = &loginConn{Conn: conn, logins: d.logins}
	}
	return &checkedConn{
		Conn:           conn,
		admit:          func(id string) error { return d.cluster.admit(address, id) },
		clientID:       d.given.OptValue(kgo.ClientID).(string),
		maxVersions:    d.given.OptValue(kgo.MaxVersions).(*kversion.Versions),
		unacknowledged: d.given.OptValue(kgo.RequiredAcks) == kgo.NoAck(),
	}, nil
}

// dialAndProbe returns the user's own connection, and checks the cluster's id on a second one.
func (d dialer) dialAndProbe(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dial(ctx, network, address)
	if err != nil || d.cluster.admittedWithin(address, probeLifetime) {
		return conn, err
	}
	// The connection itself meets any other failure, such as a refused login, and reports it in the usual way. It must
	// not wait for a silent server a second time.
	err = d.probe(ctx, address)
	failure, _ := errors.AsType[net.Error](err)
	timedOut := failure != nil && failure.Timeout()
	if errors.As(err, new(otherClusterError)) || timedOut {
		_ = conn.Close() // It has carried nothing.
		return nil, err
	}
	return conn, nil
}

// probe sends one request to an address, with a client of its own that has none of the user's hooks.
func (d dialer) probe(ctx context.Context, address string) error {
	mechanisms, _ := d.given.OptValue(kgo.SASL).([]sasl.Mechanism)
	cl, err := kgo.NewClient(
		kgo.SeedBrokers(address), kgo.Dialer(d.dialWrapped), kgo.SASL(mechanisms...), kgo.DisableClientMetrics(),
		kgo.ClientID(d.given.OptValue(kgo.ClientID).(string)),
		kgo.MaxVersions(d.given.OptValue(kgo.MaxVersions).(*kversion.Versions)),
		kgo.RequestTimeoutOverhead(d.given.OptValue(kgo.RequestTimeoutOverhead).(time.Duration)),
	)
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = cl.SeedBrokers()[0].Request(ctx, brokersRequest())
	return err
}

// brokersRequest returns a request for the metadata of the cluster, without that of any topic.
func brokersRequest() *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // Nil would mean all topics.
	return req
}
