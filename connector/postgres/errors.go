package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/base/jobcontext"
	"github.com/weirstream/weir/internal/base/printable"
)

// The SQLSTATE codes that the connectors handle individually.
const (
	featureNotSupported   = "0A000"
	cardinalityViolation  = "21000"
	numericOutOfRange     = "22003"
	sequenceExhausted     = "2200H"
	invalidParameterValue = "22023"
	foreignKeyViolation   = "23503"
	uniqueViolation       = "23505"
	readOnlyTransaction   = "25006"
	insufficientPrivilege = "42501"
	undefinedObject       = "42704"
	duplicateObject       = "42710"
	duplicateTable        = "42P07"
	outOfMemory           = "53200"
	queryCanceled         = "57014"
	internalError         = "XX000"
)

// sqlState returns the SQLSTATE of an error of the server, or "".
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func hasClass(err error, classes ...string) bool {
	code := sqlState(err)
	for _, class := range classes {
		if strings.HasPrefix(code, class) {
			return true
		}
	}
	return false
}

// isRowError reports whether a statement that writes rows has failed because of their values.
func isRowError(err error) bool {
	if errors.Is(err, errSameCheckpoint) {
		return true
	}
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code == sequenceExhausted || hasClass(err, "08", "25", "40", "53", "55", "57", "58", "XX") {
		return false
	}
	if e.Code == insufficientPrivilege && e.Routine == "ExecWithCheckOptions" {
		return true // The row violates a policy of row-level security.
	}
	// A trigger can raise an exception with any code. Class 54 includes values too large for an index.
	return e.Code == cardinalityViolation || hasClass(err, "22", "23", "54", "P0") || e.Routine == "exec_stmt_raise"
}

// markFatal marks the errors of the server that a retry cannot fix, and adds their remedy.
func markFatal(err error) error {
	switch {
	case err == nil || errors.Is(err, connector.ErrFatal):
		return err
	case hasClass(err, "28", "3D"):
		return fatalf("%w; correct the user, the password or the database in the connection string, or the server's pg_hba.conf", err)
	case sqlState(err) == insufficientPrivilege:
		return fatalf("%w; grant the privilege to the job's role", err)
	case sqlState(err) == sequenceExhausted:
		return fatalf("%w; %s", err, sequenceRemedy)
	case hasClass(err, "0A", "22", "23", "3F", "42", "54", "P0"):
		return fatalf("%w; correct the table or its triggers, and start the job again", err)
	}
	return err
}

func isFatal(err error) bool { return errors.Is(err, connector.ErrFatal) }

func fatalf(format string, args ...any) error { return connector.Fatal(fmt.Errorf(format, args...)) }

// maxDetail limits the bytes of a server's explanation, which may list a whole row.
const maxDetail = 500

// withDetail adds the server's detail, such as the conflicting key, to its message.
func withDetail(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Detail != "" {
		return fmt.Errorf("%w: %s", printable.Cause(err), printable.Head(strings.TrimSuffix(e.Detail, "."), maxDetail))
	}
	return printable.Cause(err)
}

// withRecordRemedy adds the remedy to the error of a bad record.
func withRecordRemedy(ctx context.Context, e *connector.RecordError) error {
	e.Err = fmt.Errorf("%w; correct the cause, or set postgres.DeadLetterTable to continue without the record", e.Err)
	if keys := jobcontext.BadRecordsFrom(ctx); keys.InCommitter {
		e.Err = keys.WithRemedy(e.Err, jobcontext.TableSetting)
	} else {
		e.Err = badrecord.WithRemedy(ctx, e.Err)
	}
	return e
}
