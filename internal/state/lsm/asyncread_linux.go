package lsm

import (
	"errors"

	"golang.org/x/sys/unix"
)

// readOrRequest reports whether it could fill p without blocking. If not, it asks the kernel to
// start the read. Errors are left to the ordinary read that follows.
func readOrRequest(fd uintptr, p []byte, off int64) bool {
	n, err := unix.Preadv2(int(fd), [][]byte{p}, off, unix.RWF_NOWAIT)
	if err != nil && !errors.Is(err, unix.EAGAIN) { // the file system does not support RWF_NOWAIT
		_ = unix.Fadvise(int(fd), off, int64(len(p)), unix.FADV_WILLNEED)
	}
	return err == nil && n == len(p)
}
