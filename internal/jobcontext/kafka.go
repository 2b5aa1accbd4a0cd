package jobcontext

// The SASL mechanisms that the configuration can select.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Kafka describes how to reach a cluster. The zero value sets nothing.
type Kafka struct {
	// Brokers are addresses as ParseBrokers returns them.
	Brokers []string
	// BrokersOverrideCode is true if Brokers come from a layer of the configuration
	// that takes precedence over the job's code.
	BrokersOverrideCode bool
	// ClientID is empty for the client's default.
	ClientID string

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
	// Extensions accompany the token of OAUTHBEARER, also if the job's code provides it.
	Extensions map[string]string

	// Compression is none, gzip, snappy, lz4 or zstd, or empty for the client's default.
	Compression string

	// Fetches is shared by all sources, whichever cluster they read. It may be nil.
	Fetches *FetchBudget
}
