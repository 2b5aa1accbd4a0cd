package writeback

import (
	"os"

	"golang.org/x/sys/unix"
)

// Start begins to write a part of f to the disk. It does not wait, so it consumes no write
// error, and the next sync reports any failure.
func Start(f *os.File, offset, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE)
}
