//go:build long

package runner

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

func TestFlinkClientCertificateAndToken(t *testing.T) {
	t.Chdir(t.TempDir())
	c := newMockCluster(t, nil)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path, moved := strings.CutPrefix(r.URL.Path, "/moved"); moved {
			http.Redirect(w, r, path, http.StatusTemporaryRedirect)
			return
		}
		if r.Header.Get("Authorization") == "Bearer hunter2" {
			r.SetBasicAuth("admin", "hunter2")
		}
		c.ServeHTTP(w, r)
	}))
	certificate, key := newCertificate(t, "127.0.0.1")
	// TLS 1.2 is Flink's default.
	proxy.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool(), MaxVersion: tls.VersionTLS12}
	proxy.TLS.ClientCAs.AppendCertsFromPEM([]byte(certificate))
	proxy.StartTLS()
	defer proxy.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw}))
	for name, content := range map[string]string{"ca": ca, "cert": certificate, "key": key, "both": certificate + key, "token": "hunter2\n", "wrong": "x"} {
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const all = " --flink-ca ca --flink-cert both --flink-token-file token"
	for _, tc := range []struct {
		args string
		code int
		want string
	}{
		{"submit URL --detach --checkpoint-dir /data --installed-binary /opt/job" + all, exitDone, "submitted"},
		{"stop URL" + all + " --flink-cert cert --flink-key key", exitFailed, "it runs no jobs"},
		{"cancel URL", exitFailed, "--flink-ca"},
		{"cancel URL --flink-ca ca", exitFailed, "--flink-cert"},
		{"cancel URL" + all + " --flink-token-file wrong", exitFailed, "a valid token with --flink-token-file"},
		{"cancel URL/moved" + all, exitFailed, "not sent along a redirect"},
		{"cancel URL --flink-cert cert", exitUsage, "read the client certificate"},
		{"cancel URL --flink-key key", exitUsage, "needs --flink-cert"},
		{"cancel URL --flink-token-file absent", exitUsage, "read the token"},
		{"cancel " + c.url + " --flink-cert both", exitUsage, "https://"},
		{"cancel " + c.url + " --flink-token-file token", exitUsage, "remove one of them"},
	} {
		h, code := c.run(t, newHarness(buildPipe, nil), strings.Fields(strings.Replace(tc.args, "URL", proxy.URL, 1))...)
		wantOutput(t, h, code, tc.code, tc.want)
	}
}
