package client

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/internal/jobcontext"
)

// UseToken adds a login by OAUTHBEARER, to which WithJobConfig adds the configured extensions.
func (c *Config) UseToken(token func(context.Context) (string, error)) {
	c.token, c.tokenAt = token, len(c.Opts)
	c.Opts = append(c.Opts, kgo.SASL(oauthMechanism(token, nil)))
}

// oauthMechanism returns a login by OAUTHBEARER that is retried if token fails.
func oauthMechanism(token func(context.Context) (string, error), extensions map[string]string) sasl.Mechanism {
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		text, err := token(ctx)
		if err != nil {
			return oauth.Auth{}, credentialsError{fmt.Errorf("get a token for OAUTHBEARER: %w", err)}
		}
		return oauth.Auth{Token: text, Extensions: extensions}, nil
	})
}

// credentialsError is a failure to obtain credentials for a login.
type credentialsError struct{ error }

func (e credentialsError) Unwrap() error { return e.error }

// Temporary makes the client library retry, instead of failing buffered records.
func (credentialsError) Temporary() bool { return true }

// saslMechanism returns the login of the job's configuration. It fails if the file
// with the secret cannot be read now.
func saslMechanism(s *jobcontext.Kafka) (sasl.Mechanism, error) {
	secret := func(context.Context) (string, error) {
		switch {
		case s.TokenFile != "":
			return readSecret("kafka.sasl.token-file", s.TokenFile)
		case s.PasswordFile != "":
			return readSecret("kafka.sasl.password-file", s.PasswordFile)
		}
		return s.Password(), nil
	}
	if _, err := secret(context.Background()); err != nil {
		return nil, err
	}
	scramAuth := func(ctx context.Context) (scram.Auth, error) {
		password, err := secret(ctx)
		return scram.Auth{User: s.Username, Pass: password}, err
	}
	switch s.Mechanism {
	case jobcontext.OAuthBearer:
		return oauthMechanism(secret, s.Extensions), nil
	case jobcontext.ScramSHA256:
		return scram.Sha256(scramAuth), nil
	case jobcontext.ScramSHA512:
		return scram.Sha512(scramAuth), nil
	}
	return plain.Plain(func(ctx context.Context) (plain.Auth, error) {
		password, err := secret(ctx)
		return plain.Auth{User: s.Username, Pass: password}, err
	}), nil
}

// readSecret returns the content of a file without the line break at its end.
func readSecret(key, path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", credentialsError{fmt.Errorf("%s: %w", key, err)}
	}
	secret := strings.TrimRight(string(data), "\r\n")
	if secret == "" {
		return "", credentialsError{fmt.Errorf("%s: %s is empty", key, path)}
	}
	return secret, nil
}
