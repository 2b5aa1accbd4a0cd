// Package postgresconfig carries the postgres.* options of a job's configuration to the
// PostgreSQL connector.
//
// The host puts the [Settings] into the context of everything that the job runs.
// The package does not import the client library, so a job that does not use PostgreSQL
// does not link it.
package postgresconfig

import "context"

// Settings describe how to reach a database. The zero value sets nothing.
type Settings struct {
	// URL returns the connection string. It is nil if none is set. It is a function so
	// that printing the settings does not show the password.
	URL func() string
	// OverridesCode is true if URL comes from a layer of the configuration that takes
	// precedence over the job's code.
	OverridesCode bool
}

type contextKey struct{}

// NewContext returns a context that carries s.
func NewContext(ctx context.Context, s Settings) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the settings that ctx carries, or the zero value.
func FromContext(ctx context.Context) Settings {
	s, _ := ctx.Value(contextKey{}).(Settings)
	return s
}
