package config

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/jobcontext"
)

// The keys of the PostgreSQL connector.
const (
	PostgresURL      = "postgres.url"
	PostgresURLFile  = "postgres.url-file"
	PostgresSlotName = "postgres.slot-name"
	PostgresSnapshot = "postgres.snapshot"
)

var postgresOptions = []*Option{
	{Key: PostgresURL, Kind: secret(), DefaultText: "none",
		Help: "Connection string of the PostgreSQL sources and sinks. It is never logged or shown. postgres.URL in the code overrides the file and the environment."},
	{Key: PostgresURLFile, Kind: text(), DefaultText: "none",
		Help: "File with the connection string, instead of postgres.url. It is read for each new connection."},
	{Key: PostgresSlotName, Kind: text(), DefaultText: "the job's name",
		Help: "Name from which the names of the job's replication slots are derived. Each copy of a job that reads the same database needs its own."},
	{Key: PostgresSnapshot, Kind: integer(1, math.MaxInt32), Default: "1",
		Help: "If this number is higher than in the restored state, the PostgreSQL sources replace their slots, read all rows again and delete the rows that have gone."},
}

// Postgres returns the settings for the PostgreSQL connector. It opens no file.
func (s *Set) Postgres() jobcontext.Postgres {
	// Only the options of the runner set these keys in the layer Code.
	overridesCode := func(key string) bool { return slices.Contains([]Layer{Code, Flag}, s.Value(key).Origin.Layer) }
	p := jobcontext.Postgres{SlotName: Get[string](s, PostgresSlotName), Snapshot: Get[int](s, PostgresSnapshot)}
	if url := Get[string](s, PostgresURL); url != "" {
		p.URL, p.OverridesCode = func() string { return url }, overridesCode(PostgresURL)
	} else {
		p.URLFile, p.OverridesCode = Get[string](s, PostgresURLFile), overridesCode(PostgresURLFile)
	}
	return p
}

// CheckPostgres fails if the keys of the PostgreSQL connector contradict each other.
func (s *Set) CheckPostgres() error {
	if Get[string](s, PostgresURL) != "" && Get[string](s, PostgresURLFile) != "" {
		return fmt.Errorf("both %s (%s) and %s (%s) are set; remove one of them",
			PostgresURL, s.Value(PostgresURL).Origin, PostgresURLFile, s.Value(PostgresURLFile).Origin)
	}
	return nil
}
