//go:build long && !race

package patterns_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
)

// resumeGolden checks the savepoints of a pattern, which were taken between two inputs of the key 7.
func resumeGolden(t *testing.T, name string, p pattern.Pattern[event], before, after string) {
	goldenjob.Resume(t, "testdata/golden/"+name, func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var items []jobtest.Item[event]
		for i, kind := range before + after {
			id := i + 1
			e := event{Key: 7, ID: id, Kind: strings.IndexRune(patterntest.Letters, kind)}
			items = append(items, jobtest.R(e, int64(id)))
			if id == len(before) {
				items = append(items, jobtest.WM[event](int64(id)), jobtest.Hold[event](gate))
			}
		}
		return patterntest.Matched(jobtest.Script(j, "in", items...), p)
	})
}

func TestGoldenMarksResume(t *testing.T) {
	p := pattern.Begin("a", isA).Next("b", isB).AtLeast(0).Greedy().Until(isX).FollowedBy("c", isC)
	resumeGolden(t, "v3-marks", p, "acaxa", "bc")
}

// At the savepoint, several groups of one phase are sorted by last record.
func TestGoldenLimitsOfStepsResume(t *testing.T) {
	p := pattern.Begin("a", isA).FollowedByAny("b", isB).StepWithin(40*time.Millisecond).
		FollowedBy("c", isC).StepWithin(30 * time.Millisecond)
	resumeGolden(t, "v3-limits", p, "abcaa"+strings.Repeat("b", 25), strings.Repeat("x", 20)+"c")
}

// The savepoint has partial matches in the first copy of each sequence, and in their loops.
func TestGoldenSequencesResume(t *testing.T) {
	inner := pattern.Begin("a", isA).FollowedBySequence(pattern.Begin("b", isB)).OneOrMore().Consecutive()
	p := pattern.BeginSequence(inner).AtLeast(2).Until(isX).Next("c", isC)
	resumeGolden(t, "v3-sequences", p, "ababcxabbbabbbbabb", "bcabcxabc")
}
