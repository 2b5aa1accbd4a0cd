//go:build long

package runner

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/testutil/goldenlist"
)

const testToken = "open-sesame-0123456789"

// serving calls check while a job runs with these arguments and variables, and returns the job's
// output, which must not contain testToken.
func serving(t *testing.T, args string, environ []string, check func(discovery.Entry)) string {
	t.Helper()
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	h := newHarness(buildPipe, reach(func(context.Context, *fakeEngine) error {
		entries, err := discovery.List(dirs)
		if err != nil || len(entries) != 1 {
			return errors.Join(errors.New("the job is not registered"), err)
		}
		check(entries[0])
		return nil
	}))
	h.http = "127.0.0.1:0"
	h.runtimeDirs = dirs
	h.environ = environ
	code := h.run(strings.Fields("run --log-level debug " + args))
	output := h.out.String() + h.err.String()
	if code != exitDone || strings.Contains(output, testToken) {
		t.Errorf("exit code %d: %s", code, output)
	}
	return output
}

// ask sends a request, with the token unless it is "". It returns the status, the challenge and the
// errors of the response.
func ask(t *testing.T, method, url, token string) (code int, challenge string, doc rest.Errors) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Error(err)
		return 0, "", doc
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Error(err)
		return 0, "", doc
	}
	defer resp.Body.Close()
	_ = json.NewDecoder(resp.Body).Decode(&doc) // Not every response is JSON.
	return resp.StatusCode, resp.Header.Get("WWW-Authenticate"), doc
}

func putFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Error(err)
	}
}

var probeRoutes = []string{"GET /healthz", "GET /readyz", "GET /metrics"}

func TestEveryRouteNeedsTheToken(t *testing.T) {
	public := append([]string{"GET /{$}", "GET /assets/"}, probeRoutes...)
	routes := append(goldenlist.Lines(t, "routes.txt"), public...)
	serving(t, "", []string{"WEIR_HTTP_TOKEN=" + testToken}, func(e discovery.Entry) {
		fill := strings.NewReplacer("{job}", e.ID, "{trigger}", e.ID, "{$}", "")
		for _, route := range routes {
			method, path, _ := strings.Cut(fill.Replace(route), " ")
			for _, token := range []string{"", testToken + "x"} {
				code, challenge, doc := ask(t, method, e.URL+path, token)
				refused := code == http.StatusUnauthorized && strings.HasPrefix(challenge, "Bearer ") && len(doc.Errors) == 1
				if refused == slices.Contains(public, route) {
					t.Errorf("%s with the token %q: %d, %q, %q", route, token, code, challenge, doc.Errors)
				}
			}
		}
		if code, _, _ := ask(t, "GET", e.URL+"/jobs", testToken); code != http.StatusOK {
			t.Errorf("with the token: %d", code)
		}
	})
}

func TestTokenFileRotates(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	putFile(t, file, testToken+"\n")
	output := serving(t, "", []string{"WEIR_HTTP_TOKEN=", "WEIR_HTTP_TOKEN_FILE=" + file}, func(e discovery.Entry) {
		acceptsOnly := func(valid string) {
			t.Helper()
			for _, token := range []string{"", testToken, testToken + "2"} {
				if code, _, _ := ask(t, "GET", e.URL+"/jobs", token); (code == http.StatusOK) != (token == valid) {
					t.Errorf("%q: %d", token, code)
				}
			}
		}
		acceptsOnly(testToken)
		putFile(t, file, "")
		acceptsOnly(testToken)
		putFile(t, file, testToken+"2")
		acceptsOnly(testToken + "2")
		if err := os.Remove(file); err != nil {
			t.Error(err)
		}
		acceptsOnly(testToken + "2")
	})
	if strings.Count(output, "keeps its previous token") != 2 || strings.Count(output, "loaded a new token") != 1 {
		t.Error(output)
	}
}

func TestBrokenProtectionStopsTheStart(t *testing.T) {
	t.Chdir(t.TempDir())
	putFile(t, "empty", "\n")
	putFile(t, "lines", testToken+"\nmore")
	for environ, want := range map[string]string{
		"WEIR_HTTP_TOKEN=":                                             "WEIR_HTTP_TOKEN is set but empty",
		"WEIR_HTTP_TOKEN_FILE=":                                        "WEIR_HTTP_TOKEN_FILE is set but empty",
		"WEIR_HTTP_TLS_CERTIFICATE=":                                   "WEIR_HTTP_TLS_CERTIFICATE is set but empty",
		"WEIR_HTTP_SAVEPOINT_DIRS=":                                    "WEIR_HTTP_SAVEPOINT_DIRS is set but empty",
		"WEIR_HTTP_SAVEPOINT_DIRS=/a,":                                 "must be a list of directories",
		"WEIR_HTTP_TOKEN= ":                                            "printable ASCII",
		"WEIR_HTTP_TOKEN=" + testToken + " x":                          "printable ASCII",
		"WEIR_HTTP_TOKEN=" + testToken + ";WEIR_HTTP_TOKEN_FILE=empty": "are both set",
		"WEIR_HTTP_TOKEN_FILE=empty":                                   "the token file empty is empty",
		"WEIR_HTTP_TOKEN_FILE=missing":                                 "WEIR_HTTP_TOKEN_FILE: http.token-file: read the token",
		"WEIR_HTTP_TOKEN_FILE=lines":                                   "printable ASCII",
		"WEIR_HTTP_TLS_KEY=empty":                                      "http.tls.key needs http.tls.certificate",
		"WEIR_HTTP_TLS_CERTIFICATE=empty;WEIR_METRICS_ADDRESS=0":       "load the certificate empty",
		"WEIR_METRICS_ADDRESS=nine":                                    `metrics: invalid address "nine"`,
	} {
		h := newHarness(buildPipe, reach(finish))
		h.http, h.environ = "127.0.0.1:0", strings.Split(environ, ";")
		code := h.run([]string{"run"})
		if text := h.err.String(); code == exitDone || !strings.Contains(text, want) || strings.Contains(text, testToken) || strings.Contains(text, "listening") {
			t.Errorf("%s: exit code %d: %s", environ, code, text)
		}
	}
}

func TestTokenIsNeverShown(t *testing.T) {
	enterJarDir(t)
	for _, args := range []string{"graph", "graph --output json", "flink jar job.jar --binary amd64 --checkpoint-dir /shared --checkpoint-interval 1s"} {
		h := newHarness(buildPipe, nil)
		h.environ = []string{"WEIR_HTTP_TOKEN=" + testToken}
		code := h.run(strings.Fields(args))
		if text := h.out.String() + h.err.String(); code != exitDone || !strings.Contains(text, "http.token") || strings.Contains(text, testToken) {
			t.Errorf("%s: exit code %d: %s", args, code, text)
		}
	}
	for _, key := range accessKeys {
		setting := []config.Entry{{Key: key, Text: "x"}}
		j, err := prepare("j", buildPipe, settings{shippedEnviron: setting, onFlink: true})
		if err != nil {
			t.Fatal(err)
		}
		if options, err := j.shippedOptions(); err != nil || len(options) != 0 || len(j.flinkWarnings()) != 1 {
			t.Errorf("%s in the environment: ships %v, %v, warns %q", key, options, err, j.flinkWarnings())
		}
		if j, err = prepare("j", buildPipe, settings{flags: setting, onFlink: true}); err == nil {
			_, err = j.shippedOptions()
		}
		if err == nil || !strings.Contains(err.Error(), "serves no HTTP") {
			t.Errorf("%s as a flag: %v", key, err)
		}
	}
}

func TestExposedWithoutToken(t *testing.T) {
	for args, exposed := range map[string]bool{"--http 0.0.0.0:0": true, "--http 0.0.0.0:0 -Dhttp.token=" + testToken: false, "--metrics 0.0.0.0:0": false} {
		var url string
		output := serving(t, args, nil, func(e discovery.Entry) {
			url = e.URL
			for _, path := range []string{"/weir/sample?wait=x", "/weir/state/x?wait=x", "/weir/state/x/rows?wait=x", "/weir/profile?duration=x"} {
				if code, _, doc := ask(t, "GET", e.URL+path, testToken); (code == http.StatusForbidden) != exposed {
					t.Errorf("%s: %s: %d %q", args, path, code, doc.Errors)
				}
			}
		})
		if strings.Contains(output, "NO AUTHENTICATION") != exposed || !strings.Contains(output, "dashboard="+url+"/\n") {
			t.Errorf("%s: %s", args, output)
		}
	}
}

func TestMetricsAddressServesNothingElse(t *testing.T) {
	routes := append(goldenlist.Lines(t, "routes.txt"), "GET /")
	for _, control := range []string{"off", "0"} {
		var x *execution
		options := collectOptions([]Option{
			WithHTTP(control), WithOption(config.MetricsAddress, "0"), WithOption(config.HTTPToken, testToken), WithLogger(slog.New(slog.DiscardHandler)),
		})
		x, err := newExecution("j", buildPipe, options, reach(func(context.Context, *fakeEngine) error {
			for _, route := range routes {
				method, path, _ := strings.Cut(route, " ")
				if code, _, _ := ask(t, method, x.api.metrics.URL()+path, ""); code == http.StatusUnauthorized || (code == http.StatusNotFound) == slices.Contains(probeRoutes, route) {
					t.Errorf("%s: %d", route, code)
				}
			}
			return nil
		}))
		if err == nil {
			_, err = x.run(t.Context())
		}
		if err != nil {
			t.Error(err)
		}
	}
}

func TestJobKeepsItsOwnMetricsFlag(t *testing.T) {
	var own bool
	h := newHarness(buildPipe, reach(finish), Flags(func(f *flag.FlagSet) { f.BoolVar(&own, "metrics", false, "") }))
	if code := h.run([]string{"run", "--metrics"}); code != exitDone || !own {
		t.Errorf("exit code %d: %s", code, h.err.String())
	}
}

// newCertificate returns a self-signed certificate for an IP address, and its key, in PEM format.
func newCertificate(t *testing.T, ip string) (certificate, key string) {
	public, private, keyErr := ed25519.GenerateKey(nil)
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	keyDER, marshalErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(keyErr, err, marshalErr); err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

func TestTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	first, firstKey := newCertificate(t, "127.0.0.1")
	renewed, renewedKey := newCertificate(t, "192.0.2.1")
	for name, content := range map[string]string{"tls.crt": first, "tls.key": firstKey, "ca.crt": first, "other.crt": renewed} {
		putFile(t, name, content)
	}
	output := serving(t, "-Dhttp.tls.certificate=tls.crt -Dhttp.tls.key=tls.key", nil, func(e discovery.Entry) {
		query := func(c *rest.Client, err error) error {
			if err == nil {
				_, err = c.Jobs(t.Context())
			}
			return err
		}
		withCA := func(file string) error { return query(rest.NewJobClient(e.URL, rest.Credentials{CAFile: file})) }
		if err := errors.Join(withCA("ca.crt"), query(e.Client(rest.Credentials{}))); err != nil || !strings.HasPrefix(e.URL, "https://") {
			t.Errorf("%s: %v", e.URL, err)
		}
		if err := withCA("other.crt"); !rest.Denied(err) || !strings.Contains(err.Error(), "--ca") {
			t.Errorf("with another CA: %v", err)
		}
		if err := query(rest.NewClient(strings.TrimPrefix(e.URL, "https://"))); err == nil || !strings.Contains(err.Error(), e.URL) {
			t.Errorf("without TLS: %v", err)
		}

		putFile(t, "tls.crt", renewed)
		if err := withCA("ca.crt"); err != nil {
			t.Errorf("in the middle of a renewal: %v", err)
		}
		if err := query(e.Client(rest.Credentials{})); !rest.Denied(err) {
			t.Errorf("a certificate that is not in the file: %v", err)
		}
		putFile(t, "tls.key", renewedKey)
		if err := query(e.Client(rest.Credentials{})); err != nil {
			t.Errorf("after the renewal: %v", err)
		}
		if err := withCA("ca.crt"); !errors.As(err, new(*tls.CertificateVerificationError)) {
			t.Errorf("the old certificate after the renewal: %v", err)
		}
	})
	if !strings.Contains(output, "dashboard=https://") || strings.Count(output, "level=WARN") != 1 {
		t.Error(output)
	}
}
