// Package kafkaconfig carries the kafka.* options of a job's configuration to the
// Kafka connector.
//
// The host puts the [Settings] into the context of everything that the job runs.
// The package does not import the client library, so a job that does not use Kafka
// does not link it.
package kafkaconfig

import "context"

// The SASL mechanisms that the configuration can select.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Settings describe how to reach a cluster. The zero value sets nothing.
type Settings struct {
	// Brokers are addresses as ParseBrokers returns them.
	Brokers []string
	// BrokersOverrideCode is true if Brokers come from a layer of the configuration
	// that takes precedence over the job's code.
	BrokersOverrideCode bool

	// TLS is true if connections use TLS.
	TLS bool
	// CAFile, CertificateFile and KeyFile name PEM files. They may be empty.
	CAFile, CertificateFile, KeyFile string
	// ServerName replaces the broker's host name when its certificate is verified.
	ServerName string

	// Mechanism is one of the constants, or empty.
	Mechanism string
	Username  string
	// Password returns the password. It is nil if none is set. It is a function so
	// that printing the settings does not show the password.
	Password func() string
	// PasswordFile and TokenFile are read at each login.
	PasswordFile, TokenFile string
}

type contextKey struct{}

// NewContext returns a context that carries s. The caller must not change s afterwards.
func NewContext(ctx context.Context, s *Settings) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the settings that ctx carries, or nil.
func FromContext(ctx context.Context) *Settings {
	s, _ := ctx.Value(contextKey{}).(*Settings)
	return s
}
