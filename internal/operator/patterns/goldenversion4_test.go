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
	resumeGolden(t, "v4-folds", p, strings.Repeat("cx", 14)+"b"+strings.Repeat("cx", 14)+"c", "xba")
}
