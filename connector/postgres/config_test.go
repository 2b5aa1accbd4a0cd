package postgres

import (
	"crypto/tls"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/jobcontext"
)

func TestPrecedenceOfConnectionStrings(t *testing.T) {
	configured := func() string { return "configured" }
	for _, c := range []struct {
		settings jobcontext.Postgres
		opts     []Option
		want     string
	}{
		{jobcontext.Postgres{}, nil, ""},
		{jobcontext.Postgres{}, []Option{URL("code")}, "code"},
		{jobcontext.Postgres{URL: configured}, []Option{URL("")}, "configured"},
		{jobcontext.Postgres{URL: configured}, []Option{URL("code")}, "code"},
		{jobcontext.Postgres{URL: configured, OverridesCode: true}, []Option{URL("code")}, "configured"},
		{jobcontext.Postgres{URL: configured, OverridesCode: true}, []Option{URL("code"), IgnoreJobConfig()}, "code"},
	} {
		got, _, err := newConfig(upsertMode, reflect.TypeFor[item](), "t", c.opts).connectionString(jobcontext.WithPostgres(t.Context(), c.settings))
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("got %q and %v, want %q", got, err, c.want)
		}
	}
}

func TestMalformedConnectionStringsShowNoPassword(t *testing.T) {
	for _, dsn := range []string{
		"postgres://me:hunter2@db:port/app", "postgres://me:1/hunter2@db/app", "postgres://me:a@hunter2@db/app", "postgres://me:%hunter2@db",
		"postgres://me:1?hunter2=@db", "host=db password='hunter2", "host=db password=a hunter2", "host=db user= password=hunter2",
		"host=db password=hunter2 sslmode=no", "jdbc:postgresql://me:hunter2@db/app?ssl=true", "host=postgres://me:hunter2@db",
		"host=db,user=me,password=hunter2", "host=db;user=me;pwd=hunter2", "host=db,me:hunter2@db", "host=db user=me;pwd=hunter2", "host=/run,/run;pwd=hunter2",
	} {
		_, err := parseConnectionString(dsn)
		wantFatal(t, err, "is invalid")
		if strings.Contains(fmt.Sprintf("%v %#v", err, err), "hunter2") {
			t.Errorf("%s: %v", dsn, err)
		}
	}
	for _, dsn := range []string{"postgres://me:a%40b@db/app?sslmode=disable", "host=db password='a@b'", "host=/run/db@main,db password=a@b"} {
		if c, err := parseConnectionString(dsn); err != nil || c.Password != "a@b" {
			t.Errorf("%s: %v", dsn, err)
		}
	}
}

func TestInvalidSinks(t *testing.T) {
	type left struct{ ID int }
	type right struct{ ID int }
	type both struct {
		left
		right
		Name string
	}
	for want, c := range map[string]*config{
		"not a struct":                newConfig(upsertMode, reflect.TypeFor[string](), "t", nil),
		"no exported field":           newConfig(upsertMode, reflect.TypeFor[struct{ id int }](), "t", nil),
		"several fields named ID":     newConfig(upsertMode, reflect.TypeFor[both](), "t", nil),
		`"a.b.c" is invalid`:          newConfig(upsertMode, reflect.TypeFor[item](), "a.b.c", nil),
		"too long":                    newConfig(upsertMode, reflect.TypeFor[item](), strings.Repeat("t", 64), nil),
		"takes int":                   newConfig(upsertMode, reflect.TypeFor[item](), "t", []Option{DeleteWhen(func(int) bool { return true })}),
		"no target":                   MultiSink[item](nil).(multiSink[item]).config,
		"zero value":                  MultiSink(make([]Target[item], 1)).(multiSink[item]).config,
		"postgres.URL does not apply": MultiSink([]Target[item]{InsertInto("t", itself[item], URL("x"))}).(multiSink[item]).config,
		"at least 1":                  newConfig(upsertMode, reflect.TypeFor[item](), "t", []Option{BatchSize(0)}),
		"does not apply":              newConfig(writeAheadMode, reflect.TypeFor[item](), "t", []Option{BatchSize(1)}),
		"WEIR_POSTGRES_URL":           newConfig(upsertMode, reflect.TypeFor[item](), "t", nil),
	} {
		_, err := c.newSession(t.Context(), &connectortest.Context{})
		wantFatal(t, err, want)
	}
}

func TestCompareAttempt(t *testing.T) {
	long := strings.Repeat("x", 100)
	o := &connectortest.Context{LineageID: long, AttemptNumber: 10, Former: []connector.FormerLineage{{Lineage: "former", LastAttempt: 3}}}
	for _, c := range []struct {
		lineage string
		attempt int64
		want    int
	}{{long, 9, -1}, {long, 10, 0}, {long, 1 << 62, 1}, {long + "y", 1, 0}, {"former", 3, -1}, {"former", 4, 0}, {"", 1, 0}} {
		name := applicationName(c.lineage, c.attempt, pooledPrefix+"12345678")
		if got := compareAttempt(name, o); got != c.want || len(name) > maxIdentifierBytes {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestParametersOfLibpq(t *testing.T) {
	c, err := parseConnectionString("host=a,b hostaddr=127.0.0.1,127.0.0.2 sslmode=verify-full ssl_min_protocol_version=TLSv1.3 keepalives=0")
	must(t, err)
	tryFirst(c, joinAddress("127.0.0.2", c.Port))
	if c.Host != "127.0.0.2" || c.TLSConfig.ServerName != "b" || c.TLSConfig.MinVersion != tls.VersionTLS13 || c.Fallbacks[0].Host != "127.0.0.1" {
		t.Errorf("got the host %s with %+v", c.Host, c.TLSConfig)
	}
	for _, dsn := range []string{"host=/run hostaddr=127.0.0.1 sslmode=require", "postgres:///app?host=/run&hostaddr=127.0.0.1&sslmode=require"} {
		if c, err := parseConnectionString(dsn); err != nil || c.Host != "127.0.0.1" || c.TLSConfig == nil {
			t.Errorf("%s does not use TLS: %v", dsn, err)
		}
	}
	for _, parameter := range []string{"gssencmode=require", "sslcrl=file", "keepalives_idle=x", "hostaddr=name", "hostaddr=::1,::1", "ssl_max_protocol_version=3"} {
		name, _, _ := strings.Cut(parameter, "=")
		_, err := parseConnectionString("host=db " + parameter)
		wantFatal(t, err, name)
	}
}
