//go:build killpoints

package killpoint

import (
	"os"
	"runtime"
	"syscall"
)

// raise sends a signal to the calling thread, so that the thread stops at once. The kernel may
// deliver a signal for the process to any thread, and the caller would keep running briefly.
func raise(s syscall.Signal) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return syscall.Tgkill(os.Getpid(), syscall.Gettid(), s)
}
