// Package misuse recognizes the slips by which a source loses or repeats records without an error.
//
// A source can be right despite each of them, so a finding is a warning: a job logs it, and so does package
// connectortest. Each check returns the text of the warning, or "" if it finds nothing.
package misuse

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/health"
)

// Warn logs a finding once for the operator of ctx, unless the finding is empty.
func Warn(ctx context.Context, warning string) {
	if warning != "" {
		health.WarnOnce(ctx, warning)
	}
}

// EarlyEnd is the warning for a reader that has returned End before NoMoreSplits.
const EarlyEnd = "a reader returned End before NoMoreSplits was called, so splits that are on their way to it " +
	"are never read; return Nothing until the enumerator has called NoMoreSplits"

// Output is the part of a connector.Output that names splits.
type Output interface {
	SplitID() string
	ReplacedSplit() (id string, records int)
}

// MixedSplits checks that a poll with some records has named only one split. has reports whether the reader has a
// split.
//
// A wrapper may rename the split after the inner reader's poll, as a hybrid source does. No record follows such a
// call of SetSplit, and the replaced name is not that of an assigned split.
func MixedSplits(out Output, records int, has func(id string) bool) string {
	replaced, before := out.ReplacedSplit()
	if replaced == "" {
		return ""
	}
	takenFromSplit := replaced != out.SplitID() && has(replaced)
	if before >= records && !takenFromSplit {
		return ""
	}
	return fmt.Sprintf("a reader called SetSplit for another split after records of split %q in the same poll. "+
		"All records of a poll count for its last split, whose watermark can then make records late; "+
		"return More after the records of one split", replaced)
}
