package runner

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/server"
)

// shortToken is the length below which a token causes a warning.
const shortToken = 16

// access is the protection of the server at http.address.
type access struct {
	server.Access
	// generated is the token if the job has generated it, and otherwise "".
	generated string
	// certificateFile is an absolute path, or "" without TLS.
	certificateFile string
}

// generatesToken reports whether the job needs a token and the options provide none.
func (j *job) generatesToken() bool {
	configured := j.text(config.HTTPToken) != "" || j.text(config.HTTPTokenFile) != ""
	return !configured && j.text(config.HTTPAuthentication) != config.AuthenticationNone
}

// access loads or generates the token, and loads the certificate.
func (j *job) access(runtimeDirs []string, log *slog.Logger) (a access, err error) {
	failed := func(key string, err error) (access, error) {
		return access{}, fmt.Errorf("%s: %s: %w", j.values.Value(key).Origin, key, err)
	}
	if j.generatesToken() {
		a.generated = generateToken(runtimeDirs, j.graph.Job, log)
	}
	if token := cmp.Or(j.text(config.HTTPToken), a.generated); token != "" {
		a.Token = func() string { return token }
	}
	if path := j.text(config.HTTPTokenFile); path != "" {
		if a.Token, err = server.TokenFromFile(path, log); err != nil {
			return failed(config.HTTPTokenFile, err)
		}
	}
	if a.Token != nil && len(a.Token()) < shortToken {
		log.Warn(fmt.Sprintf("the HTTP token has fewer than %d characters, so it may be guessed: create one with openssl rand -hex 32", shortToken))
	}
	if path := j.text(config.HTTPCertificate); path != "" {
		if a.certificateFile, err = filepath.Abs(path); err == nil {
			a.Certificate, err = server.CertificateFromFiles(path, cmp.Or(j.text(config.HTTPKey), path), log)
		}
		if err != nil {
			return failed(config.HTTPCertificate, err)
		}
	}
	return a, nil
}

// generateToken returns the token that the processes of a job share. A job without a writable directory, as in a
// read-only container, must still run and answer its probes, so it gets a token for this process.
func generateToken(runtimeDirs []string, job string, log *slog.Logger) string {
	token, path, err := discovery.Token(runtimeDirs, job)
	if err != nil {
		log.Info("the generated HTTP token lasts only until this process ends", "reason", err)
		return rand.Text()
	}
	log.Info("the HTTP server requires a generated token; weir dashboard prints a link with it", "file", path)
	return token
}

// checkExposure returns an error if other machines could use the server at listener without a token.
func (j *job) checkExposure(a access, listener net.Listener) error {
	if a.Token != nil || server.IsLoopback(listener) {
		return nil
	}
	return fmt.Errorf("%s: %s=%s is allowed only on the loopback interface, but %s is %s: remove the option, or listen at 127.0.0.1",
		j.values.Value(config.HTTPAuthentication).Origin, config.HTTPAuthentication, config.AuthenticationNone, config.HTTPAddress, j.text(config.HTTPAddress))
}
