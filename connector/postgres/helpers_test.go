package postgres

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
)

type cents int64

func (c cents) Value() (driver.Value, error) { return float64(c) / 100, nil }

// review has the method Value of its first field.
type review struct {
	sql.NullTime
	By string
}

type item struct {
	ID   int
	Name string
}

func wantFatal(t *testing.T, err error, parts ...string) {
	t.Helper()
	if !errors.Is(err, connector.ErrFatal) {
		t.Fatalf("got %v, want a fatal error with %q", err, parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error lacks %q: %v", part, err)
		}
	}
}

func itself[T any](record T, emit func(T)) { emit(record) }
