//go:build long

package jetstream

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
	"github.com/weirstream/weir/stream"
)

// readOne reads the only message of the stream S.
func readOne(t *testing.T, opts ...SourceOption) error {
	t.Helper()
	got, err := readAll(t, Source("S", codec.String(), append(opts, Until(Latest()))...), nil)
	if err == nil {
		wantValues(t, got, []string{"1"})
	}
	return err
}

func putOne(t *testing.T, url string, opts ...nats.Option) {
	c := natstest.Connect(t, url, opts...)
	c.Create(natsjs.StreamConfig{Name: "S"})
	c.Put("S", "1")
}

func writeFile(t *testing.T, data []byte) string {
	name := filepath.Join(t.TempDir(), "file")
	expect.NoError(t, os.WriteFile(name, data, 0o600))
	return name
}

func TestRealLoginInTheURL(t *testing.T) {
	t.Parallel()
	for login, setting := range map[string]string{"ann:secret": "user: ann, password: secret", "secret": "token: secret"} {
		address := natstest.Start(t, "authorization {"+setting+"}").Address
		putOne(t, "nats://"+login+"@"+address)
		expect.NoError(t, readOne(t, URL("nats://"+login+"@"+address)))
		err := readOne(t, URL("nats://"+login+"2@"+address))
		wantFatal(t, err, "check the login", address)
		if strings.Contains(err.Error(), "secret") {
			t.Errorf("the error shows the secret: %v", err)
		}
	}
}

// The server knows the user by the public key, so the test needs no operator. It checks the signature of the file's seed.
func TestRealCredentialsFile(t *testing.T) {
	t.Parallel()
	// The functions that create keys have other parameters in nkeys v1, so the key comes from a seed of zeros.
	user, err := nkeys.FromSeed([]byte("SU" + strings.Repeat("A", 54) + "EQ"))
	expect.NoError(t, err)
	public, _ := user.PublicKey()
	seed, _ := user.Seed()
	url := natstest.Start(t, fmt.Sprintf("authorization { users: [{nkey: %s}] }", public)).URL()
	putOne(t, url, nats.Nkey(public, user.Sign))
	file := writeFile(t, fmt.Appendf(nil, "-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n\n-----BEGIN USER NKEY SEED-----\n%s\n------END USER NKEY SEED------\n", seed))
	byKey := Client(func(o *nats.Options) error { o.UserJWT, o.Nkey = nil, public; return nil })
	expect.NoError(t, readOne(t, URL(url), Credentials(file), byKey))
	wantFatal(t, readOne(t, URL(url), Credentials(file+"-absent")), "file-absent")
	wantFatal(t, readOne(t, URL(url), Credentials(writeFile(t, []byte("garbage")))), "has no usable key")
	wantFatal(t, readOne(t, URL(url)), "jetstream.Credentials")
}

func TestRealTLS(t *testing.T) {
	t.Parallel()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	expect.NoError(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	expect.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	expect.NoError(t, err)
	cert, key := writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	url := natstest.Start(t, fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %[1]q, verify: true }", cert, key)).URL()
	putOne(t, url, nats.RootCAs(cert), nats.ClientCert(cert, key))
	expect.NoError(t, readOne(t, URL(url), TLS(cert), ClientCertificate(cert, key)))
	wantFatal(t, readOne(t, URL(url), TLS(""), ClientCertificate(cert, key)), "jetstream.TLS")
	wantFatal(t, readOne(t, URL(natstest.Start(t).URL()), TLS(cert)), "jetstream.TLS")
}

func TestOldServerIsRefused(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	var served sync.WaitGroup
	defer served.Wait()
	defer l.Close()
	served.Go(func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			fmt.Fprint(c, "INFO {\"version\":\"2.11.4\",\"max_payload\":1024}\r\nPONG\r\n")
			for buffer := make([]byte, 1024); err == nil; {
				_, err = c.Read(buffer)
			}
		}
	})
	wantFatal(t, readOne(t, URL(l.Addr().String())), "2.11.4", "upgrade")
}

// lines is a log that a test can wait for.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// await waits until each part has appeared in a warning.
func (l lines) await(t *testing.T, parts ...string) {
	t.Helper()
	for ctx, seen := deadline(t), ""; len(parts) > 0; {
		select {
		case line := <-l:
			seen += line
		case <-ctx.Done():
			t.Fatalf("the log lacks %q:\n%s", parts[0], seen)
		}
		for len(parts) > 0 && strings.Contains(seen, parts[0]) {
			parts = parts[1:]
		}
	}
}

// copyJob copies s.in to s.out until the returned function suspends it.
func (f *fixture) copyJob() (log lines, suspend func()) {
	log = make(lines, 1000)
	job := jobtest.Job(f.t, local.Options{
		// The interval must exceed a commit to a distant server, or the sink's backlog throttles the job.
		Checkpoint: checkpoint.Options{Interval: 500 * time.Millisecond, Dir: f.t.TempDir()},
		Logger:     slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}, func(j *stream.Job) {
		stream.To(stream.From(j, "in", f.source(Subjects("s.in"))), "out", Sink("S", "s.out", codec.String(), URL(f.url)))
	})
	ended := make(chan error, 1)
	go func() { ended <- job.Run(f.t.Context()) }()
	return log, func() {
		job.Suspend()
		expect.NoError(f.t, <-ended)
	}
}

func TestRealOutagesAreRetriedVisibly(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Put("s.in", numbers(0, 10)...)
	f.server.Kill()
	log, suspend := f.copyJob()
	log.await(t, "cannot connect to NATS at "+f.server.Address)
	f.server.Restart()
	f.awaitValues(10)
	f.server.Kill()
	log.await(t, "reading from JetStream")
	f.server.Restart()
	f.change(func(c *natsjs.StreamConfig) { c.MaxMsgs, c.Discard = 36, natsjs.DiscardNew })
	f.Put("s.in", numbers(10, 20)...)
	log.await(t, "if the stream is full")
	f.unlimit()
	f.awaitValues(20)
	suspend()
	wantValues(t, f.Values("S", "s.out"), numbers(0, 20))
}

func TestRealSlowSilentServer(t *testing.T) {
	t.Parallel()
	// A source that rests under back-pressure reports nothing, so a busy job may warn only of its sink.
	t.Run("busy", func(t *testing.T) { testSilence(t, 5000, "keeps failing") })
	t.Run("idle", func(t *testing.T) { testSilence(t, 20_000, "reading from JetStream") })
}

// testSilence makes a distant server silent once the job has published some records.
func testSilence(t *testing.T, published int, warning string) {
	t.Parallel()
	f := newFixture(t)
	proxy := tcpproxy.New(t, f.server.Address)
	proxy.Delay(50 * time.Millisecond)
	f.url = proxy.Address
	f.Put("s.in", numbers(0, 20_000)...) // A round trip for each record would exceed every deadline.
	log, suspend := f.copyJob()
	f.awaitValues(published)
	proxy.FailOver("")
	log.await(t, warning)
	proxy.FailOver(f.server.Address)
	f.Put("s.in", numbers(20_000, 20_010)...)
	f.awaitValues(20_010)
	suspend()
	wantValues(t, f.Values("S", "s.out"), numbers(0, 20_010))
}
