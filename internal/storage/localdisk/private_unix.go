//go:build unix

package localdisk

import (
	"io/fs"
	"os"
	"syscall"
)

// IsOwn reports whether a file belongs to the user of the process.
func IsOwn(info fs.FileInfo) bool { return belongsTo(info, os.Geteuid()) }

func isRoots(info fs.FileInfo) bool { return belongsTo(info, 0) }

func belongsTo(info fs.FileInfo, user int) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(s.Uid) == user
}

func isMountPoint(dir, parent fs.FileInfo) bool {
	d, hasDevice := dir.Sys().(*syscall.Stat_t)
	p, parentHasDevice := parent.Sys().(*syscall.Stat_t)
	return hasDevice && parentHasDevice && d.Dev != p.Dev
}
