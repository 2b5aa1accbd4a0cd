package localdisk

import (
	"cmp"
	"syscall"
)

// tmpfsMagic is the type of Linux's file system in memory.
const tmpfsMagic = 0x01021994

// SpaceOf describes the file system that holds dir.
func SpaceOf(dir string) (Space, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return Space{}, err
	}
	return spaceFrom(&s), nil
}

// spaceFrom counts in Frsize. Bsize is only the preferred size of a transfer, and may be 1 MiB for blocks of 4 KiB.
func spaceFrom(s *syscall.Statfs_t) Space {
	block := uint64(cmp.Or(s.Frsize, s.Bsize))
	return Space{Free: int64(s.Bavail * block), Total: int64(s.Blocks * block), InMemory: s.Type == tmpfsMagic}
}
