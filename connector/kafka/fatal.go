package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
)

// invalid returns a fatal error for a configuration that no restart can fix.
func invalid(message string) error { return connector.Fatal(errors.New(message)) }

// fatalCodes are the error codes with which brokers reject the job itself: its permissions, its
// configuration or its protocol version. Codes that concern one record or the state of the cluster
// are not included. handshakeRemedy handles the login errors.
var fatalCodes = []error{
	kerr.SecurityDisabled,
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed,
	kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType,
	kerr.InvalidTopicException, kerr.InvalidGroupID, kerr.InvalidRequiredAcks, kerr.InvalidConfig, kerr.PolicyViolation,
}

// markFatal marks err as fatal if it is one of fatalCodes or a TLS or SASL misconfiguration, and
// adds the remedy for the latter. Network errors are not fatal, because the network may recover.
func markFatal(err error) error {
	if errors.Is(err, connector.ErrFatal) {
		return err
	}
	if r := handshakeRemedy(err); r != "" {
		return connector.Fatal(fmt.Errorf("%w; %s", err, r))
	}
	for _, l := range fatalCodes {
		if errors.Is(err, l) {
			return connector.Fatal(err)
		}
	}
	return err
}

// refused adds the broker addresses to a permanent error and applies markFatal.
func (c *client) refused(err error) error {
	return fmt.Errorf("kafka at %s: %w", c.addresses(), markFatal(err))
}

// isPermanent reports whether retrying cannot help: the brokers returned a non-retriable error
// code, the TLS or SASL handshake was rejected, or the client is closed.
func isPermanent(err error) bool {
	answer := (*kerr.Error)(nil)
	return errors.As(err, &answer) && !answer.Retriable || handshakeRemedy(err) != "" || errors.Is(err, kgo.ErrClientClosed)
}
