//go:build linux || darwin

package download

import "syscall"

// tmpfsMagic is the type of Linux's file system in memory.
const tmpfsMagic = 0x01021994

// freeSpace returns the bytes that the process may still write to dir, and whether they would take memory.
func freeSpace(dir string) (free int64, isMemory bool, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, false, err
	}
	return int64(s.Bavail * uint64(s.Bsize)), s.Type == tmpfsMagic, nil
}
