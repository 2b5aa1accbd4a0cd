//go:build long

package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector/kafka/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func withCAFile(t *testing.T, file string) context.Context {
	return jobcontext.With(deadline(t), func(v *jobcontext.Values) { v.Kafka = &jobcontext.Kafka{TLS: true, CAFile: file} })
}

func TestConnectionsFollowARotatedAuthority(t *testing.T) {
	parallel(t)
	old, next := newAuthority(t), newAuthority(t)
	var served atomic.Pointer[tls.Certificate]
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.TLS(&tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return served.Load(), nil },
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	oldPEM, nextPEM := pemText("CERTIFICATE", old.cert.Raw), pemText("CERTIFICATE", next.cert.Raw)
	file := writeFile(t, oldPEM)
	cl, err := Source("t", text{}, Brokers(fake.ListenAddrs()...)).config.withJobConfig(withCAFile(t, file)).Open()
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ping := func(trusted string, broker tls.Certificate) error {
		served.Store(&broker)
		if err := os.WriteFile(file, []byte(trusted), 0o600); err != nil {
			t.Fatal(err)
		}
		return cl.Ping(deadline(t))
	}
	expect.Error(t, ping(oldPEM, next.certificate(nil)), "unknown authority")
	expect.Error(t, ping(nextPEM, old.certificate(nil)), "unknown authority")
	expect.Error(t, ping(nextPEM, next.certificate(func(c *x509.Certificate) { c.IPAddresses = nil })), "IP SANs")
	err = ping("", old.certificate(nil))
	expect.Error(t, err, "kafka.ssl.ca.location")
	if client.IsPermanent(err) {
		t.Error("a file that is being written is a permanent error")
	}
	if err := ping("", next.certificate(nil)); err != nil { // The last usable content applies.
		t.Error(err)
	}
}

func TestDialOptionsInTheCodeWithACAFile(t *testing.T) {
	parallel(t)
	ca := newAuthority(t)
	ctx, own := withCAFile(t, writeFile(t, pemText("CERTIFICATE", ca.cert.Raw))), ca.client()
	_, err := Source("t", text{}, Client(kgo.Dialer(new(net.Dialer).DialContext))).config.withJobConfig(ctx).Open()
	expect.Error(t, err, "Dialer and DialTLSConfig")
	config := Source("t", text{}, Client(kgo.DialTLSConfig(own))).config.withJobConfig(ctx)
	cl, err := kgo.NewClient(config.Opts...) // Open would hide the settings in a dialer. Neither connects.
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if cl.OptValue(kgo.DialTLSConfig) != own {
		t.Error("the TLS settings in the code do not apply")
	}
}
