//go:build long && !race

package patterns_test

import (
	"strings"
	"testing"
)

// The savepoint has spans in a sequence, folded partial matches, and partial matches that carry others, in groups.
func TestGoldenFoldsResume(t *testing.T) {
	inFours := func(_ event, earlier captures) bool { return earlier.Count("a")%4 == 0 }
	p := flaps.FollowedBy("b", isB).FollowedBy("end", isA).Where(inFours).SkipToNext()
	burst := strings.Repeat("cx", 14)
	resumeGolden(t, "v4-folds", p, "cxcxcxcxba"+burst+"b"+burst+"c", "xba")
}
