//go:build long

package runner

import (
	"cmp"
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
	"github.com/weirstream/weir/internal/server"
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

// routeList collects the patterns that a server registers.
type routeList []string

func (l *routeList) Handle(pattern string, _ http.Handler) { *l = append(*l, pattern) }

func TestEveryRouteNeedsTheToken(t *testing.T) {
	public := append([]string{"GET /{$}", "GET /assets/"}, probeRoutes...)
	routes := routeList(slices.Concat(public, goldenlist.Lines(t, "routes.txt"), []string{"GET /unknown", "POST /metrics"}))
	api := server.New(server.Config{})
	defer api.Close()
	api.Register(&routes)
	slices.Sort(routes)
	routes = slices.Compact(routes)
	for _, args := range []string{"", "--http 0.0.0.0:0", "-Dhttp.token=" + testToken} {
		output := serving(t, args, nil, func(e discovery.Entry) {
			valid := cmp.Or(e.Token, testToken)
			fill := strings.NewReplacer("{job}", e.ID, "{trigger}", e.ID, "{$}", "")
			for _, route := range routes {
				method, path, _ := strings.Cut(fill.Replace(route), " ")
				for _, token := range []string{"", valid + "x"} {
					code, challenge, doc := ask(t, method, e.URL+path, token)
					refused := code == http.StatusUnauthorized && strings.HasPrefix(challenge, "Bearer ") && len(doc.Errors) == 1
					if refused == slices.Contains(public, route) {
						t.Errorf("%s: %s with the token %q: %d, %q, %q", args, route, token, code, challenge, doc.Errors)
					}
				}
			}
			wantAllRoutes(t, e.URL, valid)
		})
		if strings.Contains(output, "level=WARN") {
			t.Errorf("%s: %s", args, output)
		}
	}
}

// wantAllRoutes checks that a token gives access to the status and to the routes for records and profiles. Those get
// an invalid parameter, so that they answer at once.
func wantAllRoutes(t *testing.T, url, token string) {
	t.Helper()
	for path, want := range map[string]int{
		"/jobs": http.StatusOK, "/weir/sample?wait=x": http.StatusBadRequest, "/weir/profile?duration=x": http.StatusBadRequest,
		"/weir/state/x?wait=x": http.StatusBadRequest, "/weir/state/x/rows?wait=x": http.StatusBadRequest,
	} {
		if code, _, doc := ask(t, "GET", url+path, token); code != want {
			t.Errorf("%s: %d %q", path, code, doc.Errors)
		}
	}
}

func TestOnlyATerminalShowsTheGeneratedToken(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	tokens := map[string]bool{}
	for _, tc := range []struct {
		args, variable string
		width          int
		shown          bool
	}{
		{width: 80, shown: true},
		{},
		{args: "--output json"},
		{args: "--log-format json", width: 80},
		{args: "--quiet", width: 80},
		{variable: "CI=true", width: 80},
	} {
		var entry discovery.Entry
		h := newHarness(buildPipe, reach(func(context.Context, *fakeEngine) error {
			entry, _ = found(t, dirs)
			return nil
		}))
		h.http, h.runtimeDirs, h.environ = "127.0.0.1:0", dirs, strings.Fields(tc.variable)
		h.width = func() int { return tc.width }
		code := h.run(strings.Fields("run --log-level debug " + tc.args))
		output, shown := h.out.String()+h.err.String(), false
		if before, after, ok := strings.Cut(output, "test-job: dashboard at "+entry.URL+"/#token="+entry.Token+"\n"); ok {
			output, shown = before+after, true
		}
		if code != exitDone || shown != tc.shown || strings.Contains(output, entry.Token) {
			t.Errorf("%+v: exit code %d, link shown: %t: %s", tc, code, shown, output)
		}
		tokens[entry.Token] = true
	}
	if len(tokens) != 1 {
		t.Errorf("restarts have changed the token: %v", tokens)
	}
}

func TestEmbeddedJobAlwaysHasAToken(t *testing.T) {
	notADirectory := filepath.Join(t.TempDir(), "file")
	putFile(t, notADirectory, "")
	for _, tc := range []struct{ name, dir, configured string }{
		{"generated", t.TempDir(), ""},
		{"no writable directory", notADirectory, ""},
		{"configured", t.TempDir(), testToken},
	} {
		t.Setenv("XDG_RUNTIME_DIR", tc.dir)
		t.Setenv("TMPDIR", tc.dir)
		opts := []Option{WithHTTP("0")}
		if tc.configured != "" {
			opts = append(opts, WithOption(config.HTTPToken, tc.configured))
		}
		h, err := Start(t.Context(), "j", buildEndless, append(opts, WithOption("execution.checkpointing.interval", "0"))...)
		if err != nil {
			t.Fatal(err)
		}
		url, token, _ := strings.Cut(h.DashboardLink(), "#token=")
		url = strings.TrimSuffix(url, "/")
		if (token == "") == (tc.configured == "") {
			t.Errorf("%s: the link is %s", tc.name, h.DashboardLink())
		}
		if code, _, _ := ask(t, "GET", url+"/weir/state/people/rows", ""); code != http.StatusUnauthorized {
			t.Errorf("%s: without the token: %d", tc.name, code)
		}
		wantAllRoutes(t, url, cmp.Or(token, tc.configured))
		h.Cancel()
		if err := h.Wait(); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", tc.name, err)
		}
	}
}

func TestAuthenticationOff(t *testing.T) {
	output := serving(t, "-Dhttp.authentication=none --http 127.0.0.1:0", nil, func(e discovery.Entry) { wantAllRoutes(t, e.URL, "") })
	if strings.Contains(output, "level=WARN") {
		t.Error(output)
	}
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
		"WEIR_HTTP_AUTHENTICATION=none;WEIR_HTTP_ADDRESS=0.0.0.0:0":    "allowed only on the loopback interface",
		"WEIR_HTTP_AUTHENTICATION=none;WEIR_HTTP_TOKEN=" + testToken:   "contradicts http.token",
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
		setting := []config.Entry{{Key: key, Text: config.AuthenticationNone}} // It is valid for each key.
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
		withCA := func(file string) error {
			return query(rest.NewJobClient(e.URL, rest.Credentials{CAFile: file, Token: func() (string, error) { return e.Token, nil }}))
		}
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
