//go:build !killpoints || !unix

package killpoint

import "os"

// On is true if kill points are compiled in.
const On = false

// Reach marks a kill point. It does nothing in this build.
func Reach(string) {}

// ReachKind marks the kill point "label.kind". It does nothing in this build.
func ReachKind(_, _ string) {}

// ReachFile marks a kill point whose kind depends on a file's path. It does nothing in this build.
func ReachFile(_, _ string) {}

// Tear marks a kill point that simulates a torn write. It does nothing in this build.
func Tear(_, _ string, _ *os.File) {}
