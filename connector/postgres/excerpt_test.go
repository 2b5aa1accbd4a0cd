package postgres

import (
	"strings"
	"testing"
	"unsafe"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestErrorsQuoteAnExcerpt(t *testing.T) {
	huge := strings.Repeat("9", 20_000)
	var f float64
	rejection := &pgconn.PgError{Message: `invalid input syntax for type uuid: "` + huge + `"`}
	d := rowDecoder{table: &sourceTable{}}
	unfit := d.badRecord(nil, &fieldDecoder{}, floatParser(64)([]byte(huge), unsafe.Pointer(&f)))
	for _, err := range []error{withDetail(rejection), unfit.Err} {
		if text := err.Error(); len(text) > 500 || !strings.Contains(text, "(20000 bytes)") {
			t.Errorf("got %.600s", text)
		}
	}
}
