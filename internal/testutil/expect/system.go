package expect

import (
	"os"
	"runtime"
	"testing"
)

// SkipOnWindows skips a test that needs something which Windows lacks, such as "SIGTERM".
func SkipOnWindows(t testing.TB, needs string) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skipf("the test needs %s, which Windows lacks", needs)
	}
}

// SkipWithoutLocks skips a test that needs the lock of a directory, as a standby does.
func SkipWithoutLocks(t testing.TB) {
	t.Helper()
	SkipOnWindows(t, "flock")
}

// Symlink creates a symbolic link to target. Windows allows that only to administrators and in developer mode, so
// a failure there skips the test.
func Symlink(t testing.TB, target, link string) {
	t.Helper()
	err := os.Symlink(target, link)
	if err != nil && runtime.GOOS == "windows" {
		t.Skipf("the test needs symbolic links: %v", err)
	}
	NoError(t, err)
}
