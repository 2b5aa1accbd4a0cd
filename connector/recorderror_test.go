package connector_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
)

func TestRecordErrorIdentifiesTheRecord(t *testing.T) {
	for want, err := range map[string]*connector.RecordError{
		`cannot write the record with key "A\n" and event time 1970-01-01T00:00:01Z: EOF`:         connector.NewRecordError("a\n", 1000, strings.ToUpper, io.EOF),
		`cannot write the record "{N:7}" with event time none: EOF`:                               connector.NewRecordError(struct{ N int }{7}, connector.NoTimestamp, nil, io.EOF),
		`cannot write the record with event time 1970-01-01T00:00:00Z: EOF`:                       {Err: io.EOF},
		`cannot write the record "{P:&7}" with event time none: EOF`:                              connector.NewRecordError(struct{ P *int }{new(7)}, connector.NoTimestamp, nil, io.EOF),
		`cannot write the record "[0` + strings.Repeat(" 0", 39) + `…" with event time none: EOF`: connector.NewRecordError(make([]int, 99), connector.NoTimestamp, nil, io.EOF),
	} {
		if err.Error() != want || !errors.Is(err, io.EOF) || !errors.Is(err, connector.ErrFatal) {
			t.Errorf("got %q, want the fatal error %q", err, want)
		}
	}
}
