package client

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestErrorsQuoteAnExcerpt(t *testing.T) {
	rejection := &pgconn.PgError{Message: `invalid input syntax for type uuid: "` + strings.Repeat("9", 20_000) + `"`}
	if text := WithDetail(rejection).Error(); len(text) > 500 || !strings.Contains(text, "(20000 bytes)") {
		t.Errorf("got %.600s", text)
	}
}
