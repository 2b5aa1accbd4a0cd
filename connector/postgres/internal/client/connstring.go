package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

const defaultConnectTimeout = 10 * time.Second

var (
	errNoURL = connector.Fatal(errors.New("the PostgreSQL connector has no connection string: " +
		"set the key postgres.url (environment variable WEIR_POSTGRES_URL) or postgres.url-file, or use the option postgres.URL"))
	// errInvalidURL omits the parser's message, which can quote a part of the password.
	errInvalidURL = connector.Fatal(errors.New("the connection string of the PostgreSQL connector is invalid (it is not shown, because it may contain a password): " +
		"write postgres://USER:PASSWORD@HOST:PORT/DATABASE with special characters percent-encoded, or host=HOST user=USER password='PASSWORD' dbname=DATABASE; " +
		"also check the names and values of its parameters, and that the files it names can be read"))

	settingName     = regexp.MustCompile(`^[\w.]+$`)
	passwordInURL   = regexp.MustCompile(`^\w+://[^@/:]*:[^@/]+@`)
	passwordKeyword = regexp.MustCompile(`(?i)(password|passwd|pwd)\s*=`)
)

// ConnectionString applies the precedence of the job's configuration and the option URL.
func (d *Dialer) ConnectionString(ctx context.Context) (dsn string, fromFile bool, _ error) {
	s := jobcontext.From(ctx).Postgres
	switch configured := !d.IgnoreJobConfig && (d.URL == nil || s.OverridesCode); {
	case configured && s.URL != nil:
		return s.URL(), false, nil
	case configured && s.URLFile != "":
		data, err := os.ReadFile(s.URLFile)
		if dsn = strings.TrimSpace(string(data)); err == nil && dsn == "" {
			err = fmt.Errorf("%s is empty", s.URLFile)
		}
		if err != nil {
			return "", true, Fatalf("postgres.url-file: %w; the file must contain the connection string", err)
		}
		return dsn, true, nil
	case d.URL != nil:
		return d.URL(), false, nil
	}
	return "", false, errNoURL
}

// hasFixedPassword reports whether the string or the environment overrides the password file.
func hasFixedPassword(dsn string) bool {
	return passwordKeyword.MatchString(dsn) || passwordInURL.MatchString(dsn) || os.Getenv("PGPASSWORD") != ""
}

func isURL(dsn string) bool {
	return strings.HasPrefix(dsn, "postgres://") || strings.HasPrefix(dsn, "postgresql://")
}

// withHost returns a connection string in which host replaces the hosts of dsn.
func withHost(dsn, host string) string {
	if isURL(dsn) {
		return strings.TrimSuffix(dsn, "&") + "&host=" + url.QueryEscape(host)
	}
	return dsn + " host=" + host
}

// ParseConnectionString also rejects strings in which a part of the password would be taken for the
// host, the user or the database, because errors show those.
func ParseConnectionString(dsn string) (*pgx.ConnConfig, error) {
	if isURL(dsn) {
		_, rest, _ := strings.Cut(dsn, "://")
		if end := strings.IndexAny(rest, "@/?#"); end >= 0 && strings.Contains(rest[end+1:], "@") {
			return nil, errInvalidURL
		}
	}
	c, err := pgx.ParseConfig(dsn)
	if err == nil && c.RuntimeParams["hostaddr"] != "" && filepath.IsAbs(c.Host) {
		// The default host is a Unix socket, for which the driver ignores sslmode.
		c, err = pgx.ParseConfig(withHost(dsn, c.RuntimeParams["hostaddr"]))
	}
	if err != nil {
		return nil, errInvalidURL
	}
	shown := []string{c.Host, c.User, c.Database}
	hosts := []string{c.Host}
	for _, fallback := range c.Fallbacks {
		hosts = append(hosts, fallback.Host)
		shown = append(shown, fallback.Host)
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
	if err := applyClientParameters(c); err != nil {
		return nil, err
	}
	return c, nil
}
