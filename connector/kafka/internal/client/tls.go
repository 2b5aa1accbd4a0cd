package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/jobcontext"
)

// tlsOption returns the option for the TLS settings of the job's configuration. A tls.Config has no
// callback for its authorities, so a CA file needs a dialer that reads the file for each connection.
func (c *Config) tlsOption(s *jobcontext.Kafka) (kgo.Opt, error) {
	config, err := tlsConfig(s)
	if err != nil {
		return nil, err
	}
	if s.CAFile != "" {
		if timeout, ok := c.dialsWith(config); ok {
			return reloadingDialer(config, s.CAFile, timeout), nil
		}
	}
	return kgo.DialTLSConfig(config), nil
}

// dialsWith reports whether the options in the code leave config in effect, and returns their dial timeout.
// A kgo.Dialer in the code conflicts with config, whereas it would replace another dialer and its TLS in silence.
func (c *Config) dialsWith(config *tls.Config) (timeout time.Duration, ok bool) {
	cl, err := c.openAsGiven([]kgo.Opt{kgo.DialTLSConfig(config)}, nil)
	if err != nil {
		return 0, false // The caller's own client reports the error.
	}
	defer cl.Close()
	return cl.OptValue(kgo.DialTimeout).(time.Duration), cl.OptValue(kgo.DialTLSConfig) == config
}

// reloadingDialer keeps the last usable authorities, because another process may be writing the file or have removed it.
func reloadingDialer(config *tls.Config, caFile string, timeout time.Duration) kgo.Opt {
	var usable atomic.Pointer[x509.CertPool]
	usable.Store(config.RootCAs)
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		roots, readErr := readAuthorities(caFile)
		if readErr == nil {
			usable.Store(roots)
		}
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: timeout}, Config: config.Clone()}
		dialer.Config.RootCAs = usable.Load()
		conn, err := dialer.DialContext(ctx, network, address)
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && readErr != nil {
			return nil, credentialsError{readErr}
		}
		return conn, err
	})
}

func readAuthorities(file string) (*x509.CertPool, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("kafka.ssl.ca.location: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("kafka.ssl.ca.location: %s has no certificate in PEM format; convert a Java keystore to PEM", file)
	}
	return roots, nil
}

// tlsConfig returns the TLS settings of the job's configuration. It fails if one of
// the files is unusable now.
func tlsConfig(s *jobcontext.Kafka) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: s.ServerName}
	if s.CAFile != "" {
		var err error
		if config.RootCAs, err = readAuthorities(s.CAFile); err != nil {
			return nil, err
		}
	}
	if s.CertificateFile == "" {
		return config, nil
	}
	// Each handshake reads the files, so a renewed certificate needs no restart.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		certificate, err := tls.LoadX509KeyPair(s.CertificateFile, cmp.Or(s.KeyFile, s.CertificateFile))
		if err != nil {
			return nil, credentialsError{fmt.Errorf("kafka.ssl.certificate.location and kafka.ssl.key.location: %w", err)}
		}
		return &certificate, nil
	}
	_, err := config.GetClientCertificate(nil)
	return config, err
}
