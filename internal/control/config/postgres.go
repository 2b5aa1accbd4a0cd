package config

import "github.com/weirstream/weir/internal/base/jobcontext"

// PostgresURL is the key of the connection string of the PostgreSQL sinks.
const PostgresURL = "postgres.url"

var postgresOptions = []*Option{
	{Key: PostgresURL, Kind: secret(), DefaultText: "none",
		Help: "Connection string of the PostgreSQL sinks. It is never logged or shown. postgres.URL in the code overrides the file and the environment."},
}

// Postgres returns the settings for the PostgreSQL connector.
func (s *Set) Postgres() jobcontext.Postgres {
	url := Get[string](s, PostgresURL)
	if url == "" {
		return jobcontext.Postgres{}
	}
	// Only the options of the runner set this key in the layer Code.
	layer := s.Value(PostgresURL).Origin.Layer
	return jobcontext.Postgres{URL: func() string { return url }, OverridesCode: layer == Code || layer == Flag}
}
