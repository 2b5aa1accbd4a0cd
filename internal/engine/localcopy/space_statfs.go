//go:build darwin || linux

package localcopy

import "syscall"

func diskSpace(dir string) space {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return space{}
	}
	block := uint64(s.Bsize)
	return space{free: int64(s.Bavail * block), total: int64(s.Blocks * block)}
}
