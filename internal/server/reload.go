package server

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/control/rest"
)

// TokenFromFile returns an Access.Token that follows the changes of a file. It returns an error if
// the file has no valid token now. If it has none later, the last token stays in use.
func TokenFromFile(path string, log *slog.Logger) (func() string, error) {
	return follow("token", []string{path}, log, func() (string, error) { return rest.ReadToken(path) })
}

// CertificateFromFiles returns an Access.Certificate that follows the changes of two PEM files,
// which may be the same. It returns an error if they are not a valid pair now. If they are not a
// valid pair later, as in the middle of a renewal, the last certificate stays in use.
func CertificateFromFiles(certificate, key string, log *slog.Logger) (func() *tls.Certificate, error) {
	return follow("certificate", []string{certificate, key}, log, func() (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(certificate, key)
		if err != nil {
			return nil, fmt.Errorf("load the certificate %s with the key in %s: %w", certificate, key, err)
		}
		return &pair, nil
	})
}

// follow returns a function that returns the last valid result of load. That function calls load
// again if the content of the files has changed, and logs the outcome. It is safe for concurrent
// use.
func follow[T any](what string, paths []string, log *slog.Logger, load func() (T, error)) (func() T, error) {
	// The contents are read before load reads them, so a change in between causes another load.
	loaded := contents(paths)
	value, err := load()
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		current := contents(paths)
		if slices.Equal(current, loaded) {
			return value
		}
		loaded = current
		if next, err := load(); err != nil {
			log.Warn("the HTTP server keeps its previous "+what+", because the new one cannot be loaded", "error", err)
		} else {
			value = next
			log.Info("the HTTP server has loaded a new "+what, "file", paths[0])
		}
		return value
	}, nil
}

// contents returns the content of each file, or "" if it cannot be read. It does not read a pipe,
// which would lose the content or block.
func contents(paths []string) []string {
	out := make([]string, len(paths))
	for i, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			data, _ := os.ReadFile(path) // load reports the error.
			out[i] = string(data)
		}
	}
	return out
}
