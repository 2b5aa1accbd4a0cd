package localdisk

import "syscall"

// SpaceOf describes the file system that holds dir.
func SpaceOf(dir string) (Space, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return Space{}, err
	}
	block := uint64(s.Bsize)
	return Space{Free: int64(s.Bavail * block), Total: int64(s.Blocks * block)}, nil
}
