package snapshot

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/storage"
)

// Errors about the content of a stored snapshot wrap one of these values, and add the file and the
// details.
var (
	// ErrNotSnapshot means that the path or file is not part of a snapshot.
	ErrNotSnapshot = errors.New("not a snapshot")
	// ErrTruncated means that the end of a file is missing.
	ErrTruncated = errors.New("truncated")
	// ErrChecksum means that bytes changed after they were written.
	ErrChecksum = errors.New("checksum mismatch")
	// ErrMalformed means that the checksums match but the content is invalid.
	ErrMalformed = errors.New("malformed")
	// ErrNewer means that a newer version of Weir wrote a format that this version cannot read.
	ErrNewer = newer.Err
)

// IsCorrupt reports whether err means that files of a snapshot are missing or altered. Unlike a failure of the
// storage, that does not go away with a retry. A newer format does not count.
func IsCorrupt(err error) bool {
	for _, kind := range []error{ErrNotSnapshot, ErrTruncated, ErrChecksum, ErrMalformed, storage.ErrNotFound} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrMalformed, fmt.Sprintf(format, args...))
}

// checkVersion returns an error unless version is between 1 and newest.
func checkVersion(version, newest uint64) error {
	switch {
	case version > newest:
		return newer.Errorf("format version %d, but this version reads up to %d", version, newest)
	case version == 0:
		return malformed("format version 0")
	}
	return nil
}
