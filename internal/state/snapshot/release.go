package snapshot

import (
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/newer"
)

// Release is the number that this version of Weir has, or will have, in the list of releases, counted from 1. A test
// compares it with scripts/releases.txt. Commits have no order that a binary could know, so snapshots record this number.
const Release = 11

// IsBuiltIn reports whether a format, or the handle of a two-phase sink in it, belongs to a connector of Weir.
func IsBuiltIn(f codec.Format) bool {
	return strings.HasPrefix(f.ID[strings.LastIndexByte(f.ID, '+')+1:], "weir.")
}

// CheckConnectorFormat returns an error that wraps ErrNewer if stored, which may be nil, is a later version of the format
// own, and a connector of Weir owns that format. Other connectors are responsible for their own versions.
func CheckConnectorFormat(stored *codec.Format, own codec.Format) error {
	if stored != nil && stored.ID == own.ID && stored.Version > own.Version && IsBuiltIn(own) {
		return newer.Errorf("it has version %d of the format %s, but this version reads up to %d", stored.Version, own.ID, own.Version)
	}
	return nil
}
