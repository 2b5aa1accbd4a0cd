package config

import "github.com/weirstream/weir/internal/postgresconfig"

// PostgresURL is the key of the connection string of the PostgreSQL sinks.
const PostgresURL = "postgres.url"

var postgresOptions = []*Option{
	{Key: PostgresURL, Kind: secret(), DefaultText: "none",
		Help: "Connection string of the PostgreSQL sinks. It is never logged or shown. postgres.URL in the code overrides the file and the environment."},
}

// Postgres returns the settings for the PostgreSQL connector.
func (s *Set) Postgres() postgresconfig.Settings {
	url := Get[string](s, PostgresURL)
	if url == "" {
		return postgresconfig.Settings{}
	}
	// Only the options of the runner set this key in the layer Code.
	layer := s.Value(PostgresURL).Origin.Layer
	return postgresconfig.Settings{URL: func() string { return url }, OverridesCode: layer == Code || layer == Flag}
}
