package patterns_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
)

type (
	event = patterntest.Event
	match = pattern.Match[event]
)

func isA(e event) bool { return e.Kind == 0 }
func isB(e event) bool { return e.Kind == 1 }
func isC(e event) bool { return e.Kind == 2 }

func at(millis int64) time.Time { return time.UnixMilli(millis) }

func equal(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}

func never(event) bool { return false }
