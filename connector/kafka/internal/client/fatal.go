package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connector"
)

// fatalCodes are the error codes with which brokers reject the job itself: its permissions, its
// configuration or its protocol version. Codes that concern one record or the state of the cluster
// are not included. HandshakeRemedy handles the login errors.
var fatalCodes = []error{
	kerr.SecurityDisabled,
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed,
	kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType,
	kerr.InvalidTopicException, kerr.InvalidGroupID, kerr.InvalidRequiredAcks, kerr.InvalidConfig, kerr.PolicyViolation,
}

// MarkFatal marks err as fatal if it is one of fatalCodes or a TLS or SASL misconfiguration, and
// adds the remedy for the latter. Network errors are not fatal, because the network may recover.
func MarkFatal(err error) error {
	if errors.Is(err, connector.ErrFatal) {
		return err
	}
	if r := HandshakeRemedy(err); r != "" {
		return connector.Fatal(fmt.Errorf("%w; %s", err, r))
	}
	if errors.Is(err, kerr.UnsupportedCompressionType) || errors.Is(err, kerr.UnsupportedForMessageFormat) {
		return connector.Fatal(fmt.Errorf("%w; if the brokers refuse the compression of a sink, as Azure Event Hubs does, set kafka.compression.type to none or gzip", err))
	}
	for _, l := range fatalCodes {
		if errors.Is(err, l) {
			return connector.Fatal(err)
		}
	}
	return err
}

// Refused adds the broker addresses to a permanent error and applies MarkFatal.
func (c *Config) Refused(err error) error {
	return fmt.Errorf("kafka at %s: %w", c.Addresses(), MarkFatal(err))
}

// IsPermanent reports whether retrying cannot help: the brokers returned a non-retriable error
// code, the TLS or SASL handshake was rejected, or the client is closed.
func IsPermanent(err error) bool {
	answer := (*kerr.Error)(nil)
	refusedByBroker := errors.As(err, &answer) && !answer.Retriable
	return refusedByBroker || HandshakeRemedy(err) != "" || errors.Is(err, kgo.ErrClientClosed)
}

// IsPermanentTxnError reports whether retrying a transactional request cannot help. Unlike
// IsPermanent, it treats CONCURRENT_TRANSACTIONS as retriable.
func IsPermanentTxnError(err error) bool {
	permanent := IsPermanent(err) && !errors.Is(err, kerr.ConcurrentTransactions)
	return permanent || errors.Is(err, connector.ErrFatal)
}

// MissingTopicError names topics that do not exist.
type MissingTopicError struct {
	servers string
	Topics  []string
}

// Is reports whether target is connector.ErrFatal. The connector has already waited for the topic.
func (e *MissingTopicError) Is(target error) bool { return target == connector.ErrFatal }

func (e *MissingTopicError) Error() string {
	return fmt.Sprintf("kafka at %s has no topic %s; create it or correct its name", e.servers, strings.Join(e.Topics, ", "))
}

// MissingTopics returns a MissingTopicError.
func (c *Config) MissingTopics(names ...string) error {
	return &MissingTopicError{c.Addresses(), names}
}
