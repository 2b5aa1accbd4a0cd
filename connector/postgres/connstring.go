package postgres

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/jobcontext"
)

const defaultConnectTimeout = 10 * time.Second

var (
	errNoURL = connector.Fatal(errors.New("the PostgreSQL sink has no connection string: " +
		"set the key postgres.url (environment variable WEIR_POSTGRES_URL), or use the option postgres.URL"))
	// errInvalidURL omits the parser's message, which can quote a part of the password.
	errInvalidURL = connector.Fatal(errors.New("the connection string of the PostgreSQL sink is invalid (it is not shown, because it may contain a password): " +
		"write postgres://USER:PASSWORD@HOST:PORT/DATABASE with special characters percent-encoded, or host=HOST user=USER password='PASSWORD' dbname=DATABASE; " +
		"also check the names and values of its parameters, and that the files it names can be read"))

	settingName     = regexp.MustCompile(`^[\w.]+$`)
	passwordKeyword = regexp.MustCompile(`(?i)(password|passwd|pwd)\s*=`)
)

// connectionString applies the precedence of the job's configuration and the option URL.
func (c *config) connectionString(ctx context.Context) (string, error) {
	s := jobcontext.PostgresFrom(ctx)
	switch {
	case s.URL != nil && !c.ignoreJobConfig && (c.url == nil || s.OverridesCode):
		return s.URL(), nil
	case c.url != nil:
		return c.url(), nil
	}
	return "", errNoURL
}

// parseConnectionString also rejects strings in which a part of the password would be taken for the
// host, the user or the database, because errors show those.
func parseConnectionString(dsn string) (*pgx.ConnConfig, error) {
	if strings.HasPrefix(dsn, "postgres://") || strings.HasPrefix(dsn, "postgresql://") {
		_, rest, _ := strings.Cut(dsn, "://")
		if end := strings.IndexAny(rest, "@/?#"); end >= 0 && strings.Contains(rest[end+1:], "@") {
			return nil, errInvalidURL
		}
	}
	c, err := pgx.ParseConfig(dsn)
	if err != nil {
		return nil, errInvalidURL
	}
	shown := []string{c.Host, c.User, c.Database}
	hosts := []string{c.Host}
	for _, fallback := range c.Fallbacks {
		hosts, shown = append(hosts, fallback.Host), append(shown, fallback.Host)
	}
	for _, host := range hosts {
		if network, _ := pgconn.NetworkAddress(host, c.Port); network != "unix" && strings.ContainsAny(host, "=;@") {
			return nil, errInvalidURL
		}
	}
	for name, value := range c.RuntimeParams {
		if !settingName.MatchString(name) {
			return nil, errInvalidURL
		}
		shown = append(shown, value)
	}
	for _, value := range shown {
		if passwordKeyword.MatchString(value) || strings.Contains(value, "://") {
			return nil, errInvalidURL
		}
	}
	if c.ConnectTimeout == 0 {
		c.ConnectTimeout = defaultConnectTimeout
	}
	// Prepared statements would become invalid when a table changes.
	c.DefaultQueryExecMode = pgx.QueryExecModeExec
	c.RuntimeParams["client_encoding"] = "UTF8"
	return c, nil
}
