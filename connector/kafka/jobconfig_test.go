//go:build long

package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func pemText(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// These jobs do not configure the cluster in code.
func TestJobIsConfiguredByFileAndEnvironment(t *testing.T) {
	parallel(t)
	ca := newAuthority(t)
	own := ca.certificate(nil)
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	broker := ca.broker()
	broker.ClientAuth, broker.ClientCAs = tls.RequireAndVerifyClientCert, ca.pool()
	for mechanism, password := range map[string]string{
		"PLAIN":         "WEIR_KAFKA_SASL_PASSWORD=hunter2",
		"SCRAM-SHA-256": "WEIR_KAFKA_SASL_PASSWORD=hunter2",
		"SCRAM-SHA-512": "WEIR_KAFKA_SASL_PASSWORD_FILE=" + writeFile(t, "hunter2\n"),
	} {
		t.Run(mechanism, func(t *testing.T) {
			fake, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.TLS(broker), kfake.EnableSASL(), kfake.Superuser(mechanism, "weir", "hunter2"), kfake.SeedTopics(1, "t"))
			if err != nil {
				t.Fatal(err)
			}
			defer fake.Close()
			file := writeFile(t, strings.Join([]string{
				"execution.checkpointing: {interval: 50 ms, dir: 'memory:'}",
				"restart-strategy.type: none",
				"kafka.bootstrap.servers: SASL_SSL://" + strings.Join(fake.ListenAddrs(), ",SASL_SSL://"),
				"kafka.security.protocol: SASL_SSL",
				"kafka.ssl.ca.location: " + writeFile(t, pemText("CERTIFICATE", ca.cert.Raw)),
				"kafka.ssl.certificate.location: " + writeFile(t, pemText("CERTIFICATE", own.Certificate[0])),
				"kafka.ssl.key.location: " + writeFile(t, pemText("PRIVATE KEY", key)),
				"kafka.sasl: {mechanism: " + mechanism + ", username: weir}",
			}, "\n"))
			run := func(build func(*stream.Job)) {
				t.Helper()
				err := runner.Run(deadline(t), "job", build, runner.WithConfigFile(file), runner.WithEnvironment([]string{password}), runner.WithParallelism(1))
				if err != nil {
					t.Fatal(err)
				}
			}
			run(func(j *stream.Job) {
				stream.To(stream.FromSlice(j, "in", []string{"a", "b"}), "out", Sink("t", text{}, ExactlyOnce("p")))
			})
			out := collect.New[string]()
			run(func(j *stream.Job) { stream.To(stream.From(j, "in", Source("t", text{}, Until(Latest()))), "out", out) })
			wantValues(t, out.Values(), "a", "b")
		})
	}
}

func TestPrecedenceOfCodeAndJobConfig(t *testing.T) {
	parallel(t)
	inCode := Brokers("code:1")
	login := Client(kgo.SASL(scram.Auth{User: "code", Pass: "p"}.AsSha512Mechanism()))
	for _, test := range []struct {
		opts              []SinkOption
		flag              bool
		brokers, loginsBy string
	}{
		{nil, false, "config:1", "PLAIN"},
		{[]SinkOption{inCode}, false, "code:1", "PLAIN"},
		{[]SinkOption{inCode, login}, true, "config:1", "SCRAM-SHA-512"},
		{[]SinkOption{inCode, IgnoreJobConfig()}, true, "code:1", ""},
	} {
		ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) {
			v.Kafka = &jobcontext.Kafka{
				Brokers: []string{"config:1"}, BrokersOverrideCode: test.flag,
				Mechanism: jobcontext.Plain, Username: "config", Password: func() string { return "p" },
			}
		})
		config := Sink("t", text{}, test.opts...).config.withJobConfig(ctx)
		cl, err := config.Open() // It does not connect.
		if err != nil {
			t.Fatal(err)
		}
		var logins []string
		for _, m := range cl.OptValue(kgo.SASL).([]sasl.Mechanism) {
			logins = append(logins, m.Name())
		}
		cl.Close()
		if config.Addresses() != test.brokers || strings.Join(logins, " ") != test.loginsBy {
			t.Errorf("got %s and %q, want %s and %q", config.Addresses(), logins, test.brokers, test.loginsBy)
		}
	}
}

func TestUnusableFilesOfTheJobConfigAreFatal(t *testing.T) {
	parallel(t)
	missing, empty := filepath.Join(t.TempDir(), "missing"), writeFile(t, "\n")
	for want, s := range map[string]*jobcontext.Kafka{
		"kafka.ssl.ca.location: open":    {TLS: true, CAFile: missing},
		"no certificate in PEM format":   {TLS: true, CAFile: empty},
		"kafka.ssl.certificate.location": {TLS: true, CertificateFile: empty},
		"kafka.sasl.password-file: open": {Mechanism: jobcontext.Plain, PasswordFile: missing},
		"kafka.sasl.token-file":          {Mechanism: jobcontext.OAuthBearer, TokenFile: empty},
	} {
		c := newCluster(t)
		ctx := jobcontext.With(c.deadline(), func(v *jobcontext.Values) { v.Kafka = s })
		sink := Sink("t", text{}, ExactlyOnce("p"), c.brokers())
		_, ofWriter := sink.NewWriter(&connectortest.Context{Ctx: ctx})
		for _, err := range []error{ofWriter, c.transactions().Commit(ctx, Transaction{EndTxn: endTxnV1})} {
			expect.Error(t, err, want)
			wantFatal(t, err, true)
		}
	}
}

func TestBrokersAsOneString(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic := c.topic(1)
	brokers := Brokers("PLAINTEXT://" + c.servers[0] + ", " + c.servers[0])
	c.mustWrite(writeBatches(c, Sink(topic, text{}, brokers), &connectortest.Context{}, []string{"a"}))
	wantValues(t, c.read(Source(topic, text{}, Until(Latest()), brokers), 1), "a")

	malformed := Brokers(c.servers[0] + ";" + c.servers[0])
	_, ofSink := Sink(topic, text{}, malformed).NewWriter(&connectortest.Context{})
	for _, err := range []error{ofSink, c.failed(Source(topic, text{}, malformed), nil)} {
		expect.Error(t, err, "kafka.Brokers: invalid broker address", "commas")
		wantFatal(t, err, true)
	}
}

// acceptToken makes a cluster without SASL accept a login by OAUTHBEARER, and returns the
// last token that it has received.
func acceptToken(c *cluster) *atomic.Pointer[string] {
	fault(c.fake, kmsg.SASLHandshake, -1, func(req kmsg.Request) kmsg.Response { return req.ResponseKind() })
	var last atomic.Pointer[string]
	fault(c.fake, kmsg.SASLAuthenticate, -1, func(req kmsg.Request) kmsg.Response {
		_, token, _ := strings.Cut(string(req.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes), "auth=Bearer ")
		last.Store(new(strings.TrimRight(token, "\x01")))
		return req.ResponseKind()
	})
	return &last
}

func TestOAuthBearerRetriesAFailedProvider(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	topic, token := c.topic(1), acceptToken(c)
	var calls atomic.Int64
	hook := OAuthBearer(func(context.Context) (string, error) {
		if slices.Contains([]int64{1, 2, 3, 5}, calls.Add(1)) {
			return "", errors.New("the provider is down")
		}
		return "from-hook", nil
	})
	c.mustWrite(writeBatches(c, Sink(topic, text{}, c.brokers(), hook), &connectortest.Context{}, []string{"a"}))
	wantValues(t, c.values(topic), "a")
	if got := *token.Load(); got != "from-hook" {
		t.Errorf("the broker received the token %q", got)
	}
}

func TestTokenFileIsReadAtEachLogin(t *testing.T) {
	parallel(t)
	c := newCluster(t)
	token, file := acceptToken(c), writeFile(t, "first")
	ctx := jobcontext.With(c.deadline(), func(v *jobcontext.Values) {
		v.Kafka = &jobcontext.Kafka{Mechanism: jobcontext.OAuthBearer, TokenFile: file}
	})
	w, err := Sink(c.topic(1), text{}, c.brokers()).NewWriter(&connectortest.Context{Ctx: ctx})
	c.mustWrite(err)
	defer w.Close()
	c.mustWrite(os.WriteFile(file, []byte("second\n"), 0o600))
	// Records have a connection of their own.
	c.mustWrite(errors.Join(w.Write([]string{"a"}, []int64{now()}), w.Flush(ctx)))
	if got := *token.Load(); got != "second" {
		t.Errorf("the broker received the token %q", got)
	}
}
