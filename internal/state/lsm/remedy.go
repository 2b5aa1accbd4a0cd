package lsm

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
)

// errUnsafeDir is the remedy that ends the errors about local files that are missing or changed.
var errUnsafeDir = errors.New("set state.backend.lsm.dir to a healthy disk where no other program, such as a cleaner of temporary files, removes or changes files")

// errFullDisk is the remedy for a full disk.
var errFullDisk = errors.New("free space on that disk, or set state.backend.lsm.dir to another disk")

// errFewDescriptors is the remedy for too many open files.
var errFewDescriptors = errors.New("raise the process's limit of open files (ulimit -n)")

// withRemedy adds the remedy to an error that reports a full disk, too many open files or a corrupt local file.
func withRemedy(err error) error {
	switch {
	case err == nil || hasRemedy(err):
		return err
	case errors.Is(err, syscall.EMFILE):
		return fmt.Errorf("%w: %w", err, errFewDescriptors)
	case errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: %w", err, errFullDisk)
	case pebble.IsCorruptionError(err):
		if info := pebble.ExtractDataCorruptionInfo(err); info != nil {
			return corruptFile(*info)
		}
		return fmt.Errorf("%w: %w", err, errUnsafeDir)
	}
	return err
}

// hasRemedy reports whether an error already names its remedy.
func hasRemedy(err error) bool {
	return errors.Is(err, errUnsafeDir) || errors.Is(err, errFullDisk) || errors.Is(err, errFewDescriptors)
}

// withOpenRemedy is withRemedy for the error with which a database fails to open.
func withOpenRemedy(err error) error {
	err = withRemedy(err)
	if hasRemedy(err) {
		return err
	}
	// Pebble does not mark all damage as corruption, for example a table that is too short. The options are ours, and a
	// restore has verified the files when it wrote them, so the directory is the cause that is left.
	return fmt.Errorf("%w: %w", err, errUnsafeDir)
}

// corruptFile returns the error for a table that Pebble cannot find or read.
func corruptFile(info pebble.DataCorruptionInfo) error {
	if errors.Is(info.Details, errUnsafeDir) { // The error already has the path and the remedy.
		return info.Details
	}
	return fmt.Errorf("local file %s is corrupt: %w: %w", info.Path, info.Details, errUnsafeDir)
}

// withMissingHint adds the remedy to an error of the local file system that reports a missing file or directory.
func withMissingHint(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: %w", err, errUnsafeDir)
	}
	return err
}
