package splittime

import (
	"cmp"
	"fmt"
	"regexp"
	"time"
)

// String describes the strategy and its options, as the graph command shows them.
func (s *Strategy) String() string {
	text := cmp.Or(s.Name, "none")
	option := func(set bool, name string, ms int64) {
		if set {
			text += fmt.Sprintf(" %s(%v)", name, time.Duration(ms)*time.Millisecond)
		}
	}
	option(s.Idle > 0, "idle", s.Idle)
	option(s.WallLag > 0, "follow-wall-clock", s.WallLag)
	option(s.LimitsAhead, "max-ahead", s.MaxAhead)
	option(s.Alignment.Group != "", "align:"+s.Alignment.Group, s.Alignment.Drift)
	return text
}

// Identity is Saved.Strategy. Snapshots store the text, so a change of it discards their watermarks, except in the
// options that Saved.HoldsFor ignores.
func (s *Strategy) Identity() string {
	if s.Assign == nil {
		return s.String()
	}
	return s.String() + " timestamps(" + s.AssignName + ")"
}

// neutralOptions matches the options in a Saved.Strategy that leave the stored watermarks valid, because they do not
// change which watermark follows from a correct record. Only earlier releases have the last two.
var neutralOptions = regexp.MustCompile(` (idle\(\S*\)|max-ahead\(\S*\)|await-discovery|order-files)`)

// HoldsFor reports whether the watermarks are valid for the strategy with the given Strategy.Identity.
func (s *Saved) HoldsFor(identity string) bool {
	return neutralOptions.ReplaceAllString(s.Strategy, "") == neutralOptions.ReplaceAllString(identity, "")
}
