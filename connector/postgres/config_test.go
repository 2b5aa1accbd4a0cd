package postgres

import (
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/internal/jobcontext"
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
		got, _, err := newConfig(upsertMode, reflect.TypeFor[item](), "t", c.opts).ConnectionString(jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.Postgres = c.settings }))
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("got %q and %v, want %q", got, err, c.want)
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
		if got := compareAttempt(name, o); got != c.want || len(name) > catalog.MaxIdentifierBytes {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
