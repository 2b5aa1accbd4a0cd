package rest

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/weirstream/weir/internal/control/config"
)

// Challenge is the WWW-Authenticate header with which a job asks for its token.
const Challenge = `Bearer realm="weir"`

// Credentials are what a client needs to reach a protected job. The zero value sends no token and
// trusts the system's CA certificates.
type Credentials struct {
	// Token, if not nil, is called for each request that needs the token.
	Token func() (string, error)
	// CAFile is a PEM file with the CA certificates to trust instead of the system's.
	CAFile string
	// ServerCertificate is a PEM file whose first certificate is the only one that the server may
	// present, whatever its names and its issuer. It is read for each connection, and takes
	// precedence over CAFile.
	ServerCertificate string
	// CertificateFile and KeyFile are PEM files with a client certificate and its key. They are read
	// for each connection. KeyFile defaults to CertificateFile.
	CertificateFile, KeyFile string
	// ProxyTokenFile holds a bearer token that every request carries, because a proxy need not ask for
	// it. The file is read for each request, and redirects are not followed.
	ProxyTokenFile string
}

// NewJobClient is like NewClient, with credentials. The client sends Token only after the
// server at base itself has answered with Challenge, and never along a redirect. So a Flink cluster
// or a job without a token does not receive it.
func NewJobClient(base string, credentials Credentials) (*Client, error) {
	c, err := NewClient(base)
	if err != nil {
		return nil, err
	}
	c.token = credentials.Token
	c.http.Transport.(*http.Transport).TLSClientConfig, err = credentials.tlsConfig()
	if err == nil {
		err = c.useClusterCredentials(credentials)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// TokenFromEnvironment returns a Credentials.Token for WEIR_HTTP_TOKEN or WEIR_HTTP_TOKEN_FILE in
// environ, which has the format of os.Environ. It returns nil if neither variable has a value.
func TokenFromEnvironment(environ []string) func() (string, error) {
	tokenName, fileName := config.Env(config.HTTPToken), config.Env(config.HTTPTokenFile)
	var token, file string
	for _, variable := range environ {
		switch name, value, _ := strings.Cut(variable, "="); name {
		case tokenName:
			token = strings.TrimSpace(value)
		case fileName:
			file = strings.TrimSpace(value)
		}
	}
	if token == "" && file == "" {
		return nil
	}
	return func() (string, error) {
		switch {
		case token == "":
			return ReadToken(file)
		case file != "":
			return "", fmt.Errorf("%s and %s are both set: unset one of them", tokenName, fileName)
		case !config.IsToken(token):
			return "", fmt.Errorf("%s must be %s", tokenName, config.TokenSyntax)
		}
		return token, nil
	}
}

// ReadToken returns the token in a file, without the white space around it. An empty file is an
// error. No error contains the file's content.
func ReadToken(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 64<<10))
	token := strings.TrimSpace(string(data))
	switch {
	case err != nil:
		return "", fmt.Errorf("read the token: %w", err)
	case token == "":
		return "", fmt.Errorf("the token file %s is empty: write a token into it", path)
	case !config.IsToken(token):
		return "", fmt.Errorf("the token in %s must be %s", path, config.TokenSyntax)
	}
	return token, nil
}

func (c Credentials) tlsConfig() (*tls.Config, error) {
	switch {
	case c.ServerCertificate != "":
		// VerifyConnection replaces the verification of the chain and the host name.
		return &tls.Config{InsecureSkipVerify: true, VerifyConnection: c.verifyServer}, nil
	case c.CAFile != "":
		data, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("read the CA certificates: %w", err)
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("%s contains no certificate in PEM format", c.CAFile)
		}
		return &tls.Config{RootCAs: roots}, nil
	}
	return nil, nil
}

func (c Credentials) verifyServer(state tls.ConnectionState) error {
	data, err := os.ReadFile(c.ServerCertificate)
	if err != nil {
		return &credentialsError{fmt.Errorf("read the job's certificate: %w", err)}
	}
	block, data := pem.Decode(data)
	for block != nil && block.Type != "CERTIFICATE" {
		block, data = pem.Decode(data)
	}
	if block == nil || !bytes.Equal(block.Bytes, state.PeerCertificates[0].Raw) {
		return &credentialsError{fmt.Errorf("the server does not present the certificate in %s: see the job's log, or pass --address and --ca", c.ServerCertificate)}
	}
	return nil
}

// credentialsError means that a server has answered, but the client cannot use its credentials.
type credentialsError struct{ error }

func (e *credentialsError) Unwrap() error { return e.error }

// Denied reports whether err shows that a server is running but cannot be queried: it refuses the
// client, the client does not trust it, or it has reached a limit.
func Denied(err error) bool {
	var refused *RefusedError
	if errors.As(err, &refused) {
		return refused.Code == http.StatusUnauthorized || refused.Code == http.StatusForbidden || refused.Code == http.StatusTooManyRequests
	}
	return errors.As(err, new(*credentialsError))
}

// do sends req, and repeats it with the token if the server asks for the token for the first time.
// The server has not acted on a request that it answers with Challenge.
func (c *Client) do(req *http.Request) (*http.Response, error) {
	if c.proxyTokenFile != "" {
		token, err := ReadToken(c.proxyTokenFile)
		if err != nil {
			return nil, &credentialsError{err}
		}
		return c.doAsBearer(req, token)
	}
	if c.challenged.Load() {
		return c.doWithToken(req)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	repeatable := req.Body == nil || req.GetBody != nil
	if c.token == nil || !asksForToken(resp) || redirected(resp) || !repeatable {
		return resp, nil
	}
	resp.Body.Close()
	c.challenged.Store(true)
	req = req.Clone(req.Context())
	if req.GetBody != nil {
		if req.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	return c.doWithToken(req)
}

func (c *Client) doWithToken(req *http.Request) (*http.Response, error) {
	token, err := c.token()
	if err != nil {
		return nil, &credentialsError{fmt.Errorf("the job requires a token: %w", err)}
	}
	return c.doAsBearer(req, token)
}

func (c *Client) doAsBearer(req *http.Request, token string) (*http.Response, error) {
	req.Header.Set("Authorization", "Bearer "+token)
	direct := *c.http
	direct.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return direct.Do(req)
}

func asksForToken(resp *http.Response) bool {
	return resp.StatusCode == http.StatusUnauthorized && strings.HasPrefix(resp.Header.Get("WWW-Authenticate"), Challenge)
}

func redirected(resp *http.Response) bool { return resp.Request.Response != nil }

// explainChallenge returns the cause and the remedy for a response that asks for the token.
func (c *Client) explainChallenge(resp *http.Response) string {
	const remedy = "set WEIR_HTTP_TOKEN to the job's token, or WEIR_HTTP_TOKEN_FILE to a file that contains it"
	switch {
	case redirected(resp):
		return fmt.Sprintf("the request was redirected to a job that requires a token, which is not sent along a redirect: use the address %s://%s", resp.Request.URL.Scheme, resp.Request.URL.Host)
	case c.challenged.Load():
		return "the job rejects the token: " + remedy
	}
	return "the job requires a token: " + remedy
}
