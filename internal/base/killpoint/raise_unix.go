//go:build killpoints && unix && !linux

package killpoint

import (
	"os"
	"syscall"
)

// raise sends a signal to the process. After SIGSTOP, the caller may keep running briefly.
func raise(s syscall.Signal) error { return syscall.Kill(os.Getpid(), s) }
