package storage

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
)

// IsUnreachable reports whether a request failed before it reached a usable server: in the DNS
// lookup, the connection or the TLS handshake. The server may be down, or its address may be wrong.
func IsUnreachable(err error) bool {
	var lookup *net.DNSError
	var op *net.OpError
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &lookup) || errors.As(err, &op) && op.Op == "dial" || errors.As(err, &certificate) || errors.Is(err, http.ErrSchemeMismatch)
}
