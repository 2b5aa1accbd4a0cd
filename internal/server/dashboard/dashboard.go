// Package dashboard serves the static files of a job's dashboard. Their source is in the directory
// web, and scripts/dashboard.sh builds them into the directory dist.
package dashboard

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

// contentSecurityPolicy confines the page to its own origin, and forbids inline code and framing.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// contentTypes is used instead of package mime, whose answers depend on the host's configuration.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".svg":  "image/svg+xml",
	".txt":  "text/plain; charset=utf-8",
}

// Register adds the routes "GET /{$}" and "GET /assets/" to mux. They serve nothing about the job, so
// they need no token.
func Register(mux *http.ServeMux) {
	// The name of an asset contains a hash of its content, so only the page must be revalidated.
	mux.Handle("GET /{$}", newFile("dist/index.html", "no-cache"))
	assets := map[string]*file{}
	names, _ := fs.Glob(dist, "dist/assets/*") // fails only for an invalid pattern
	for _, name := range names {
		assets[strings.TrimPrefix(name, "dist")] = newFile(name, "max-age=31536000, immutable")
	}
	mux.HandleFunc("GET /assets/", func(w http.ResponseWriter, r *http.Request) {
		if f, ok := assets[r.URL.Path]; ok {
			f.ServeHTTP(w, r)
			return
		}
		http.NotFound(w, r)
	})
}

// Link returns a link that opens the dashboard of the server at base, and signs in if token is not "". The token is
// in the fragment, which a browser sends neither in a request nor as the referrer.
func Link(base, token string) string {
	if token == "" {
		return base + "/"
	}
	return base + "/#token=" + url.QueryEscape(token)
}

// file serves one embedded file. It uses no memory until the first request.
type file struct {
	contentType, cacheControl string
	load                      func() (content, error)
}

type content struct {
	plain, gzipped []byte
	etag           string
}

func newFile(name, cacheControl string) *file {
	return &file{
		contentType: contentTypes[path.Ext(name)], cacheControl: cacheControl,
		load: sync.OnceValues(func() (content, error) { return load(name) }),
	}
}

func load(name string) (content, error) {
	plain, err := dist.ReadFile(name)
	if err != nil {
		return content{}, err
	}
	var gzipped bytes.Buffer
	w := gzip.NewWriter(&gzipped)
	if _, err := w.Write(plain); err != nil {
		return content{}, err
	}
	if err := w.Close(); err != nil {
		return content{}, err
	}
	// The tag is weak because both encodings share it.
	return content{plain, gzipped.Bytes(), fmt.Sprintf(`W/"%x"`, sha256.Sum256(plain))}, nil
}

func (f *file) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c, err := f.load()
	if err != nil {
		http.Error(w, "loading the dashboard: "+err.Error(), http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", f.contentType)
	h.Set("Cache-Control", f.cacheControl)
	h.Set("ETag", c.etag)
	h.Add("Vary", "Accept-Encoding")
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	body := c.plain
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		body = c.gzipped
		h.Set("Content-Encoding", "gzip")
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}

// acceptsGzip reports whether an Accept-Encoding header lists gzip with a weight above 0.
func acceptsGzip(header string) bool {
	for entry := range strings.SplitSeq(strings.ToLower(header), ",") {
		coding, weight, weighted := strings.Cut(strings.ReplaceAll(entry, " ", ""), ";q=")
		if coding == "gzip" {
			q, err := strconv.ParseFloat(weight, 64)
			return !weighted || err == nil && q > 0
		}
	}
	return false
}
