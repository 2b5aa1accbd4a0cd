package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// withAdvice adds a remedy to an error from writing to dir, if the cause is known.
func withAdvice(dir string, err error) error {
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return fmt.Errorf("%w: the file system of %s is full, or has no inodes left: free some space, retain fewer checkpoints, or use another directory", err, nearestExisting(dir))
	case errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: the quota of user %d on the file system of %s is used up: raise the quota, or use another directory", err, os.Getuid(), nearestExisting(dir))
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: %s is mounted read-only: mount it read-write, or use another directory", err, nearestExisting(dir))
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: user %d may not write to %s: give it write permission there, or use another directory", err, os.Getuid(), nearestExisting(dir))
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EEXIST):
		return fmt.Errorf("%w: there is a file where a directory is needed: move it away, or use another directory", err)
	}
	return err
}

// nearestExisting returns dir if it exists, and otherwise its nearest existing ancestor.
func nearestExisting(dir string) string {
	for {
		if _, err := os.Stat(dir); err == nil || filepath.Dir(dir) == dir {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}
