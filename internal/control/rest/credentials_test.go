package rest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func tokenClient(t *testing.T, h http.HandlerFunc, environ ...string) *Client {
	t.Helper()
	web := httptest.NewServer(h)
	t.Cleanup(web.Close)
	c, err := NewJobClient(web.URL, Credentials{Token: TokenFromEnvironment(environ)})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// protected wraps h so that it requires the token sesame.
func protected(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer sesame" {
			w.Header().Set("WWW-Authenticate", Challenge)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		h(w, r)
	}
}

func TestClientSendsTheToken(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("sesame\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	echo := protected(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	for environ, want := range map[string]string{
		"WEIR_HTTP_TOKEN=sesame":                              "",
		"WEIR_HTTP_TOKEN= WEIR_HTTP_TOKEN_FILE=" + file:       "",
		"WEIR_HTTP_TOKEN=":                                    "requires a token: set WEIR_HTTP_TOKEN",
		"WEIR_HTTP_TOKEN=sesame2":                             "rejects the token: set WEIR_HTTP_TOKEN",
		"WEIR_HTTP_TOKEN=sesame\x01":                          "printable ASCII",
		"WEIR_HTTP_TOKEN_FILE=" + file + "2":                  "read the token",
		"WEIR_HTTP_TOKEN=sesame WEIR_HTTP_TOKEN_FILE=" + file: "both set",
	} {
		c := tokenClient(t, echo, strings.Fields(environ)...)
		for range 2 { // Only the first request is repeated.
			var got string
			err := c.Call(t.Context(), http.MethodPost, "/", "body", &got)
			if want == "" && (err != nil || got != "body") || want != "" && (!Denied(err) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame")) {
				t.Errorf("%q: %q, %v", environ, got, err)
			}
		}
	}
}

func TestTokenGoesOnlyToTheJob(t *testing.T) {
	challenging := func(challenge string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if sent := r.Header.Get("Authorization"); sent != "" {
				t.Errorf("a server received %q", sent)
			}
			w.Header().Set("WWW-Authenticate", challenge)
			w.WriteHeader(http.StatusUnauthorized)
		}
	}
	elsewhere := httptest.NewServer(challenging(Challenge))
	defer elsewhere.Close()
	redirect := http.RedirectHandler(elsewhere.URL, http.StatusTemporaryRedirect).ServeHTTP
	for want, h := range map[string]http.HandlerFunc{
		"401":                              challenging(`Bearer realm="proxy"`),
		"use the address " + elsewhere.URL: redirect,
		"307":                              protected(redirect),
	} {
		if _, err := tokenClient(t, h, "WEIR_HTTP_TOKEN=sesame").Jobs(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
