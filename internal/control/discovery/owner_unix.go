//go:build unix

package discovery

import (
	"io/fs"
	"os"
	"syscall"
)

// isPrivate reports whether the current user owns the directory and no other user can write to it.
func isPrivate(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(st.Uid) == os.Getuid() && info.Mode().Perm()&0o022 == 0
}

// isSecret reports whether only the current user can access the file.
func isSecret(info fs.FileInfo) bool { return isPrivate(info) && info.Mode().Perm()&0o077 == 0 }
