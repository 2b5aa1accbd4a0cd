package localdisk

import (
	"syscall"
	"testing"
)

func TestSpaceIsCountedInFragments(t *testing.T) {
	got := spaceFrom(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bavail: 10, Type: tmpfsMagic})
	if want := (Space{Free: 40960, Total: 409600, InMemory: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
