package jetstream

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
)

// ClientOption is an option that applies to both sources and sinks. An invalid option ends the job at
// its start.
type ClientOption struct{ apply func(*clientConfig) }

func (o ClientOption) source(c *sourceConfig) { o.apply(&c.clientConfig) }
func (o ClientOption) sink(c *sinkConfig)     { o.apply(&c.clientConfig) }

// clientConfig says how to reach one stream.
type clientConfig struct {
	stream string
	// urls may contain secrets. Messages name the servers by address.
	urls    []string
	address string
	options []nats.Option
	err     error
}

func newClientConfig(stream string) clientConfig {
	c := clientConfig{stream: stream}
	URL(nats.DefaultURL).apply(&c)
	if !validSubject(stream, false) || strings.ContainsAny(stream, `.*>/\`) {
		c.err = fatalf("%s is not the name of a stream; pass a name such as ORDERS, which is not a subject", printable.Excerpt(stream))
	}
	return c
}

// URL sets the servers as a comma-separated list, such as "nats://a:4222,nats://b:4222". The client
// learns the other servers of a cluster by itself. The default is nats://127.0.0.1:4222.
//
// A URL may contain a login, as in nats://USER:PASSWORD@HOST or nats://TOKEN@HOST, which is never
// printed. Percent-encode its special characters. The scheme tls requires TLS.
func URL(urls string) ClientOption {
	return ClientOption{func(c *clientConfig) {
		var err error
		if c.urls, c.address, err = parseURLs(urls); err != nil {
			c.err = fatalf("invalid jetstream.URL: %w; write nats://HOST:PORT, separate servers with commas, and percent-encode the special characters of a login", err)
		}
	}}
}

// parseURLs returns the URLs of a list, and their hosts for messages. Its errors quote nothing, because
// any part of a malformed list may be a secret.
func parseURLs(list string) (urls []string, address string, err error) {
	var hosts []string
	for text := range strings.SplitSeq(list, ",") {
		if text = strings.TrimSpace(text); !strings.Contains(text, "://") {
			if len(urls) > 0 && strings.Contains(text, "@") {
				return nil, "", errors.New("a login contains a comma, or a URL with a login has no scheme")
			}
			text = "nats://" + text
		}
		u, err := url.Parse(text)
		switch {
		case err != nil || u.Hostname() == "" || strings.Contains(u.Path+u.RawQuery+u.Fragment+u.Host, "@"):
			return nil, "", fmt.Errorf("URL %d is malformed", len(urls)+1)
		case !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme):
			return nil, "", fmt.Errorf("the scheme of URL %d is not nats, tls, ws or wss", len(urls)+1)
		}
		urls, hosts = append(urls, text), append(hosts, u.Host)
	}
	return urls, strings.Join(hosts, ","), nil
}

// Credentials logs in with a .creds file, which holds a user's JWT and seed. The file is read at each login.
func Credentials(file string) ClientOption {
	return Client(nats.UserCredentials(file), func(o *nats.Options) error {
		if _, err := o.SignatureCB(nil); err != nil { // Otherwise a malformed file would look like a server that is down.
			return fmt.Errorf("jetstream.Credentials: %s has no usable key: %w", file, err)
		}
		return nil
	})
}

// TLS requires TLS, and verifies the servers with the CA certificates in a PEM file. If caFile is
// empty, the system's certificates apply.
func TLS(caFile string) ClientOption {
	if caFile == "" {
		return Client(nats.Secure())
	}
	return Client(nats.RootCAs(caFile))
}

// ClientCertificate requires TLS, and presents the certificate and the key in two PEM files.
func ClientCertificate(certificateFile, keyFile string) ClientOption {
	return Client(nats.ClientCert(certificateFile, keyFile))
}

// Client passes options to nats.go, such as nats.UserInfo or nats.CustomInboxPrefix. They override the
// connector's own settings, except that nothing is ever buffered while the client reconnects.
func Client(opts ...nats.Option) ClientOption {
	return ClientOption{func(c *clientConfig) { c.options = append(c.options, opts...) }}
}

// fatalf returns an error that no restart can fix.
func fatalf(format string, args ...any) error {
	return connector.Fatal(fmt.Errorf("jetstream: "+format, args...))
}
