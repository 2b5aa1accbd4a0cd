package natstest

import "syscall"

// endWithTest makes the kernel kill a server if its test ends without a cleanup, as after a timeout.
func endWithTest() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
