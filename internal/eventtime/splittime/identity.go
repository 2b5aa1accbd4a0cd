package splittime

import "regexp"

// neutralOptions matches the options in a Saved.Strategy that leave the stored watermarks valid, because they do not
// change which watermark follows from a correct record. Only earlier releases have the last two.
var neutralOptions = regexp.MustCompile(` (idle\(\S*\)|max-ahead\(\S*\)|await-discovery|order-files)`)

// HoldsFor reports whether the watermarks are valid for the strategy with the given Strategy.Identity.
func (s *Saved) HoldsFor(identity string) bool {
	return neutralOptions.ReplaceAllString(s.Strategy, "") == neutralOptions.ReplaceAllString(identity, "")
}
