package dashboard

import (
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func newMux() *http.ServeMux {
	mux := http.NewServeMux()
	Register(mux)
	return mux
}

func get(h http.Handler, path string, header ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	h.ServeHTTP(w, r)
	return w
}

func TestFilesAreSmallAndHaveTheirHeaders(t *testing.T) {
	const maxCompressedBytes = 500_000
	mux := newMux()
	cacheControl := map[string]string{"/": "no-cache"}
	assets, err := fs.Glob(dist, "dist/assets/*")
	if err != nil || len(assets) == 0 {
		t.Fatalf("the assets are %v: %v", assets, err)
	}
	for _, name := range assets {
		cacheControl[strings.TrimPrefix(name, "dist")] = "max-age=31536000, immutable"
	}
	total := 0
	for path, cache := range cacheControl {
		plain, gzipped := get(mux, path), get(mux, path, "Accept-Encoding", "br, gzip")
		if plain.Code != http.StatusOK || plain.Header().Get("Content-Encoding") != "" || plain.Header().Get("Content-Type") == "" {
			t.Errorf("%s: status %d, headers %v", path, plain.Code, plain.Header())
		}
		for name, want := range map[string]string{
			"Content-Encoding": "gzip", "Cache-Control": cache, "Vary": "Accept-Encoding",
			"Content-Security-Policy": contentSecurityPolicy, "X-Content-Type-Options": "nosniff",
		} {
			if got := gzipped.Header().Get(name); got != want {
				t.Errorf("%s: %s is %q, want %q", path, name, got, want)
			}
		}
		total += gzipped.Body.Len()
		r, err := gzip.NewReader(gzipped.Body)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if data, err := io.ReadAll(r); err != nil || !bytes.Equal(data, plain.Body.Bytes()) {
			t.Errorf("%s: the compressed file differs from the plain file: %v", path, err)
		}
		if code := get(mux, path, "If-None-Match", plain.Header().Get("ETag")).Code; code != http.StatusNotModified {
			t.Errorf("%s: a conditional request has status %d, want 304", path, code)
		}
	}
	if total > maxCompressedBytes {
		t.Errorf("the files have %d compressed bytes, want at most %d", total, maxCompressedBytes)
	}
}

func TestPageLinksToItsAssetsByRelativeURLs(t *testing.T) {
	mux := newMux()
	links := regexp.MustCompile(`(?:src|href)="([^"]*)"`).FindAllStringSubmatch(get(mux, "/").Body.String(), -1)
	if len(links) == 0 {
		t.Fatal("the page has no links")
	}
	for _, link := range links {
		if !strings.HasPrefix(link[1], "assets/") || get(mux, "/"+link[1]).Code != http.StatusOK {
			t.Errorf("%s is not the relative URL of an asset", link[1])
		}
	}
}

func TestOtherPathsAreNotFound(t *testing.T) {
	mux := newMux()
	for _, path := range []string{"/assets/", "/assets/missing.js", "/dist/index.html", "/other"} {
		if code := get(mux, path).Code; code != http.StatusNotFound {
			t.Errorf("%s has status %d, want 404", path, code)
		}
	}
}

func FuzzAcceptsGzip(f *testing.F) {
	for header, want := range map[string]bool{
		"": false, "gzip": true, "br, GZIP": true, "gzip; q=0.5, br": true, "gzip;q=0": false, "gzip;q=x": false, "x-gzip2": false,
	} {
		if acceptsGzip(header) != want {
			f.Errorf("acceptsGzip(%q) is %v", header, !want)
		}
		f.Add(header)
	}
	f.Fuzz(func(t *testing.T, header string) {
		if acceptsGzip(header) && !strings.Contains(strings.ReplaceAll(strings.ToLower(header), " ", ""), "gzip") {
			t.Errorf("%q does not list gzip", header)
		}
	})
}
