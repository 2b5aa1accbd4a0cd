package file

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// An empty lock file can be created on a full disk. The steps after that fail.
func TestLockErrorsGiveARemedy(t *testing.T) {
	t.Parallel()
	refuseWrites := func(f *os.File, _ lockMode) error {
		fd, err := unix.MemfdCreate("lock", unix.MFD_ALLOW_SEALING|unix.MFD_CLOEXEC)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		if _, err := unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_WRITE); err != nil {
			return err
		}
		return unix.Dup3(fd, int(f.Fd()), unix.O_CLOEXEC)
	}
	for want, tryLock := range map[string]func(*os.File, lockMode) error{
		"free some space":  func(*os.File, lockMode) error { return syscall.ENOSPC },
		"may not write to": refuseWrites,
	} {
		b := New(t.TempDir())
		b.sys.tryLock = tryLock
		if _, err := b.LockDir("job"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want the advice %q", err, want)
		}
	}
}
