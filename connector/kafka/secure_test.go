//go:build long

package kafka

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// secure is a real broker with two TLS listeners that require authentication. Its cluster connects
// through a third listener without authentication.
type secure struct {
	*cluster
	login, certificate string // addresses of the listeners, by authentication method
	pool               *x509.CertPool
	own                tls.Certificate
}

func realSecure(t *testing.T) *secure {
	t.Helper()
	c, dir := realCluster(t), os.Getenv("WEIR_KAFKA_TLS")
	if dir == "" {
		t.Skip("WEIR_KAFKA_TLS names no certificates: start the broker with kafka.sh start DIR PORT v2 1 secure, and set it to DIR/tls")
	}
	s := &secure{cluster: c, pool: x509.NewCertPool()}
	text, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err != nil || !s.pool.AppendCertsFromPEM(text) {
		t.Fatal("no certificate of an authority: ", err)
	}
	client := filepath.Join(dir, "client.pem")
	if s.own, err = tls.LoadX509KeyPair(client, client); err != nil {
		t.Fatal(err)
	}
	host, port, err := net.SplitHostPort(c.servers[0])
	if err != nil {
		t.Fatal(err)
	}
	first, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	s.login, s.certificate = net.JoinHostPort(host, strconv.Itoa(first+2)), net.JoinHostPort(host, strconv.Itoa(first+3))
	return s
}

// trusting enables TLS and trusts the brokers of this certificate authority.
func (s *secure) trusting(own ...tls.Certificate) kgo.Opt {
	return kgo.DialTLSConfig(&tls.Config{RootCAs: s.pool, Certificates: own})
}

// copyJob copies a topic to another exactly once. check sees each value.
func copyJob(t *testing.T, from, to string, with []ClientOption, restart checkpoint.Restart, check func(string) error, source ...SourceOption) *local.Job {
	t.Helper()
	sink := []SinkOption{ExactlyOnce("weir.secure")}
	for _, o := range with {
		source, sink = append(source, o), append(sink, o)
	}
	options := local.Options{Parallelism: 2, Restart: restart, Checkpoint: checkpoint.Options{Dir: checkpoint.Memory, Interval: 20 * time.Millisecond}}
	return jobtest.Job(t, options, func(j *stream.Job) {
		in := stream.From(j, "in", Source(from, text{}, source...))
		checked := stream.TryMap(in, func(v string) (string, error) { return v, check(v) })
		stream.To(checked, "out", Sink(to, text{}, sink...))
	})
}

// An operator fails midway, so that the second attempt finds transactions of the first.
func TestSecureJob(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		s := realSecure(t)
		user := scram.Auth{User: "weir", Pass: "secret"}
		for name, with := range map[string][]ClientOption{
			"PLAIN":         secured([]string{s.login}, s.trusting(), kgo.SASL(plain.Auth{User: "weir", Pass: "secret"}.AsMechanism())),
			"SCRAM-SHA-256": secured([]string{s.login}, s.trusting(), kgo.SASL(user.AsSha256Mechanism())),
			"SCRAM-SHA-512": secured([]string{s.login}, s.trusting(), kgo.SASL(user.AsSha512Mechanism())),
			"certificate":   secured([]string{s.certificate}, s.trusting(s.own)),
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := connect(t, &cluster{T: t, servers: s.servers})
				from, to := s.topic(2), s.topic(2)
				want := numbers(100, 100)
				for i, v := range want {
					s.put(from, int32(i%2), v)
				}
				var failed atomic.Bool
				job := copyJob(t, from, to, with, checkpoint.FixedDelay{Attempts: 1, Delay: time.Millisecond}, func(v string) error {
					if v == "198" && failed.CompareAndSwap(false, true) {
						return errors.New("a failure on the way")
					}
					return nil
				}, Until(Latest()))
				if err := job.Run(deadline(t)); err != nil {
					t.Fatal(err)
				}
				if !failed.Load() {
					t.Error("the injected failure did not happen")
				}
				for ctx := s.deadline(); s.blocked(to) && backoff.Sleep(ctx, minPause); {
				}
				got := s.committed(to)
				slices.Sort(got)
				wantValues(t, got, want...)
			})
		}
	})
}

func TestSecureBrokerRefuses(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		s := realSecure(t)
		wrong, right := scram.Auth{User: "weir", Pass: "wrong"}, kgo.SASL(scram.Auth{User: "weir", Pass: "secret"}.AsSha512Mechanism())
		stranger := newAuthority(t)
		_, port, _ := net.SplitHostPort(s.login)
		login := []string{"check user, password and mechanism"}
		for name, test := range map[string]struct {
			server string
			client []kgo.Opt
			want   []string
		}{
			"PLAIN":         {s.login, []kgo.Opt{s.trusting(), kgo.SASL(plain.Auth{User: "weir", Pass: "wrong"}.AsMechanism())}, login},
			"SCRAM-SHA-256": {s.login, []kgo.Opt{s.trusting(), kgo.SASL(wrong.AsSha256Mechanism())}, login},
			"SCRAM-SHA-512": {s.login, []kgo.Opt{s.trusting(), kgo.SASL(wrong.AsSha512Mechanism())}, login},
			"user":          {s.login, []kgo.Opt{s.trusting(), kgo.SASL(scram.Auth{User: "nobody", Pass: "secret"}.AsSha512Mechanism())}, login},
			"mechanism":     {s.login, []kgo.Opt{s.trusting(), kgo.SASL(oauth.Auth{Token: "token"}.AsMechanism())}, []string{"UNSUPPORTED_SASL_MECHANISM", "sasl.enabled.mechanisms"}},
			"SASL where there is none": {s.certificate, []kgo.Opt{s.trusting(s.own), right},
				[]string{"expects no SASL"}},
			"no TLS":                    {s.login, nil, []string{"the listener requires TLS"}},
			"authority":                 {s.login, []kgo.Opt{right, kgo.DialTLSConfig(stranger.client())}, []string{"signed by unknown authority", "RootCAs"}},
			"name":                      {"localhost:" + port, []kgo.Opt{right, s.trusting()}, []string{"localhost", "advertised.listeners", "ServerName"}},
			"no certificate":            {s.certificate, []kgo.Opt{s.trusting()}, []string{"Certificates of the tls.Config"}},
			"certificate of a stranger": {s.certificate, []kgo.Opt{s.trusting(stranger.certificate(nil))}, []string{"Certificates of the tls.Config"}},
			"version of TLS too old":    {s.certificate, []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: s.pool, MaxVersion: tls.VersionTLS11, MinVersion: tls.VersionTLS10})}, []string{"versions of TLS"}},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				wantRefused(t, secured([]string{test.server}, test.client...), append(test.want, test.server)...)
			})
		}
	})
}

// A broker that only closes the connection may be shutting down.
func TestSecureBrokerWithWrongListener(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		s := realSecure(t)
		for want, with := range map[string][]ClientOption{
			"is SASL missing?":     secured([]string{s.login}, s.trusting()),
			"is TLS misconfigured": secured(s.servers, s.trusting()),
		} {
			t.Run(want, func(t *testing.T) {
				t.Parallel()
				wantMistaken(t, with, want)
			})
		}
	})
}

// running starts an unbounded copy job, waits until it has copied enough, and returns a channel
// with its result.
func (s *secure) running(t *testing.T, enough func() bool, with ...ClientOption) <-chan error {
	t.Helper()
	from, to := s.topic(1), s.topic(1)
	job := copyJob(t, from, to, with, checkpoint.FixedDelay{Attempts: checkpoint.Unlimited}, func(string) error { return nil })
	ended := make(chan error, 1)
	ctx := deadline(t)
	go func() { ended <- job.Run(ctx) }()
	for i := 0; i == 0 || !enough(); i++ {
		s.put(from, 0, strconv.Itoa(i))
		for len(s.committed(to)) <= i {
			if !backoff.Sleep(ctx, minPause) {
				t.Fatalf("record %d was not copied", i)
			}
		}
	}
	return ended
}

func TestSecureBrokerRefusesARunningJob(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		s := realSecure(t)
		t.Run("new password", func(t *testing.T) {
			user := "u" + s.topic(1)
			set := func(password string) {
				t.Helper()
				_, err := s.adm.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
				if err != nil {
					t.Fatal(err)
				}
			}
			set("old")
			s.allow(user, kadm.NewACLs().Topics("*").TransactionalIDs("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
			l := &line{trust: s.pool}
			var logins atomic.Int64
			login := scram.Sha256(func(context.Context) (scram.Auth, error) {
				logins.Add(1)
				return scram.Auth{User: user, Pass: "old"}, nil
			})
			// Sessions expire. More logins than connections show that a connection has
			// reauthenticated.
			again := func() bool { return logins.Load() > int64(l.dialed()) }
			ended := s.running(t, again, Brokers(s.login), l.dialer(), Client(kgo.SASL(login)))
			set("new")
			err := <-ended
			expect.Error(t, err, "SASL_AUTHENTICATION_FAILED", "check user, password and mechanism", s.login)
			wantFatal(t, err, true)
		})
		t.Run("certificate no longer trusted", func(t *testing.T) {
			l := &line{trust: s.pool, own: []tls.Certificate{s.own}}
			ended := s.running(t, func() bool { return true }, Brokers(s.certificate), l.dialer())
			l.distrust()
			err := <-ended
			expect.Error(t, err, "signed by unknown authority", "RootCAs", s.certificate)
			wantFatal(t, err, true)
		})
	})
}
