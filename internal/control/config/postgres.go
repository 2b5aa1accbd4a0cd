package config

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/jobcontext"
)

// The keys of the connection string of the PostgreSQL sinks.
const (
	PostgresURL     = "postgres.url"
	PostgresURLFile = "postgres.url-file"
)

var postgresOptions = []*Option{
	{Key: PostgresURL, Kind: secret(), DefaultText: "none",
		Help: "Connection string of the PostgreSQL sinks. It is never logged or shown. postgres.URL in the code overrides the file and the environment."},
	{Key: PostgresURLFile, Kind: text(), DefaultText: "none",
		Help: "File with the connection string, instead of postgres.url. It is read for each new connection."},
}

// Postgres returns the settings for the PostgreSQL connector. It opens no file.
func (s *Set) Postgres() jobcontext.Postgres {
	// Only the options of the runner set these keys in the layer Code.
	overridesCode := func(key string) bool { return slices.Contains([]Layer{Code, Flag}, s.Value(key).Origin.Layer) }
	if url := Get[string](s, PostgresURL); url != "" {
		return jobcontext.Postgres{URL: func() string { return url }, OverridesCode: overridesCode(PostgresURL)}
	}
	return jobcontext.Postgres{URLFile: Get[string](s, PostgresURLFile), OverridesCode: overridesCode(PostgresURLFile)}
}

// CheckPostgres fails if the keys of the PostgreSQL connector contradict each other.
func (s *Set) CheckPostgres() error {
	if Get[string](s, PostgresURL) != "" && Get[string](s, PostgresURLFile) != "" {
		return fmt.Errorf("both %s (%s) and %s (%s) are set; remove one of them",
			PostgresURL, s.Value(PostgresURL).Origin, PostgresURLFile, s.Value(PostgresURLFile).Origin)
	}
	return nil
}
