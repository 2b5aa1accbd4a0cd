//go:build unix && !linux && (long || killpoints)

package killmatrix

import "syscall"

// withTest does nothing: only Linux can kill a child process when the test process ends.
func withTest() *syscall.SysProcAttr { return nil }
