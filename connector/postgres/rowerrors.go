package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/jobcontext"
)

// isRowError reports whether a statement that writes rows has failed because of their values.
func isRowError(err error) bool {
	if errors.Is(err, errSameCheckpoint) {
		return true
	}
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code == client.SequenceExhausted || client.HasClass(err, "08", "25", "40", "53", "55", "57", "58", "XX") {
		return false
	}
	if e.Code == client.InsufficientPrivilege && e.Routine == "ExecWithCheckOptions" {
		return true // The row violates a policy of row-level security.
	}
	// A trigger can raise an exception with any code. Class 54 includes values too large for an index.
	return e.Code == client.CardinalityViolation || client.HasClass(err, "22", "23", "54", "P0") || e.Routine == "exec_stmt_raise"
}

// withRecordRemedy adds the remedy to the error of a bad record.
func withRecordRemedy(ctx context.Context, e *connector.RecordError) error {
	e.Err = fmt.Errorf("%w; correct the cause, or set postgres.DeadLetterTable to continue without the record", e.Err)
	if keys := jobcontext.From(ctx).BadRecords; keys.InCommitter {
		e.Err = keys.WithRemedy(e.Err, jobcontext.TableSetting)
	} else {
		e.Err = badrecord.WithRemedy(ctx, e.Err)
	}
	return e
}
