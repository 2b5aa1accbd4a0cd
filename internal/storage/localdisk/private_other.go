//go:build !unix

package localdisk

import "io/fs"

// IsOwn is always true on this operating system, where fs.FileInfo has no owner.
func IsOwn(fs.FileInfo) bool { return true }

func isRoots(fs.FileInfo) bool { return false }

// isMountPoint ends CheckPrivate at once, because a mode does not tell who has access on this operating system.
func isMountPoint(_, _ fs.FileInfo) bool { return true }
