package lsm

import (
	"errors"

	"golang.org/x/sys/unix"
)

// readOrRequest reads all of p if that needs no waiting. Else it has the system begin
// to; what is wrong an ordinary read will tell.
func readOrRequest(fd uintptr, p []byte, off int64) bool {
	n, err := unix.Preadv2(int(fd), [][]byte{p}, off, unix.RWF_NOWAIT)
	if err != nil && !errors.Is(err, unix.EAGAIN) { // not on this file system
		_ = unix.Fadvise(int(fd), off, int64(len(p)), unix.FADV_WILLNEED)
	}
	return err == nil && n == len(p)
}
