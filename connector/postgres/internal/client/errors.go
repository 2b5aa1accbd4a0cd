package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
)

// The SQLSTATE codes that the connectors handle individually.
const (
	ProtocolViolation     = "08P01"
	FeatureNotSupported   = "0A000"
	CardinalityViolation  = "21000"
	NumericOutOfRange     = "22003"
	SequenceExhausted     = "2200H"
	InvalidParameterValue = "22023"
	RestrictViolation     = "23001"
	ForeignKeyViolation   = "23503"
	UniqueViolation       = "23505"
	ExclusionViolation    = "23P01"
	ReadOnlyTransaction   = "25006"
	InsufficientPrivilege = "42501"
	UndefinedObject       = "42704"
	DuplicateObject       = "42710"
	DuplicateTable        = "42P07"
	OutOfMemory           = "53200"
	QueryCanceled         = "57014"
	InternalError         = "XX000"
)

// SQLState returns the SQLSTATE of an error of the server, or "".
func SQLState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// HasClass reports whether the SQLSTATE of err begins with one of the classes.
func HasClass(err error, classes ...string) bool {
	code := SQLState(err)
	for _, class := range classes {
		if strings.HasPrefix(code, class) {
			return true
		}
	}
	return false
}

// MarkFatal marks the errors of the server that a retry cannot fix, and adds their remedy.
func MarkFatal(err error) error {
	switch {
	case err == nil || errors.Is(err, connector.ErrFatal):
		return err
	case HasClass(err, "28", "3D"):
		return Fatalf("%w; correct the user, the password or the database in the connection string, or the server's pg_hba.conf", err)
	case SQLState(err) == InsufficientPrivilege:
		return Fatalf("%w; grant the privilege to the job's role", err)
	case SQLState(err) == SequenceExhausted:
		return Fatalf("%w; %s", err, SequenceRemedy)
	case HasClass(err, "0A", "22", "23", "3F", "42", "54", "P0"):
		return Fatalf("%w; correct the table or its triggers, and start the job again", err)
	}
	return err
}

// IsFatal reports whether err ends the job.
func IsFatal(err error) bool { return errors.Is(err, connector.ErrFatal) }

// Fatalf is like fmt.Errorf, for an error that ends the job.
func Fatalf(format string, args ...any) error { return connector.Fatal(fmt.Errorf(format, args...)) }

// MaxDetail limits the bytes of a server's explanation, which may list a whole row.
const MaxDetail = 500

// WithDetail adds the server's detail, such as the conflicting key, to its message. The detail is in quotes and the
// error is marked, so that the job hides the values of the row in any language of the server.
func WithDetail(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Detail != "" {
		return redact.AboutRecord(fmt.Errorf("%w: %q", printable.Cause(err), printable.Head(strings.TrimSuffix(e.Detail, "."), MaxDetail)))
	}
	return redact.AboutRecord(printable.Cause(err))
}

// SequenceRemedy is the advice for a sequence that has reached its limit.
const SequenceRemedy = "change the column and its sequence to bigint, or raise the sequence's limit, and start the job again"
