package rest

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
)

// useClusterCredentials applies the credentials that only a Flink cluster or its proxy asks for. It
// reads each file once, so that a mistake is reported before the first request.
func (c *Client) useClusterCredentials(credentials Credentials) error {
	c.proxyTokenFile = credentials.ProxyTokenFile
	if c.proxyTokenFile != "" {
		if c.user != nil {
			return errors.New("a request cannot carry both the token of --flink-token-file and the credentials in the URL: remove one of them")
		}
		if _, err := ReadToken(c.proxyTokenFile); err != nil {
			return err
		}
	}
	switch {
	case credentials.CertificateFile == "" && credentials.KeyFile != "":
		return errors.New("--flink-key needs --flink-cert")
	case credentials.CertificateFile == "":
		return nil
	case !strings.HasPrefix(c.base, "https://"):
		return errors.New("--flink-cert needs an address that begins with https://")
	}
	transport := c.http.Transport.(*http.Transport)
	transport.TLSClientConfig = cmp.Or(transport.TLSClientConfig, &tls.Config{})
	transport.TLSClientConfig.GetClientCertificate = credentials.clientCertificate
	_, err := credentials.clientCertificate(nil)
	return err
}

func (c Credentials) clientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	pair, err := tls.LoadX509KeyPair(c.CertificateFile, cmp.Or(c.KeyFile, c.CertificateFile))
	if err != nil {
		return nil, &credentialsError{fmt.Errorf("read the client certificate %s: %w; --flink-cert and --flink-key take unencrypted PEM files", c.CertificateFile, err)}
	}
	return &pair, nil
}

// explainTLS adds the remedy to an error that a failed TLS handshake may have caused.
func (c *Client) explainTLS(err error) error {
	const remedy = "if the server is Flink and requires a client certificate, pass one that it trusts with --flink-cert and --flink-key"
	op, isOp := errors.AsType[*net.OpError](err)
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return &credentialsError{fmt.Errorf("%w; use a host name of the certificate, and name a private CA with SSL_CERT_FILE, the flag --ca of weir, or --flink-ca", err)}
	case isOp && op.Op == "remote error": // The server has sent a TLS alert.
		return &credentialsError{fmt.Errorf("%w; %s; its security.ssl.algorithms must also include an ECDHE cipher suite", err, remedy)}
	case strings.HasPrefix(c.base, "https://") && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return fmt.Errorf("%w; %s", err, remedy)
	}
	return err
}
