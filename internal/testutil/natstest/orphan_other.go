//go:build !linux

package natstest

import "syscall"

// endWithTest does nothing: only Linux can kill a child process when the test process ends.
func endWithTest() *syscall.SysProcAttr { return nil }
