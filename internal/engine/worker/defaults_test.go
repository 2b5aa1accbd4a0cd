package worker

import "testing"

func TestDefaultLSMMemoryFitsInTheProcess(t *testing.T) {
	for limit, want := range map[int64]int64{0: 1024, 100: 10, 256: 48, 512: 160, 2000: 800} {
		if got := DefaultLSMMemory(limit << 20); got != want<<20 {
			t.Errorf("a limit of %d MiB gives %d bytes, want %d MiB", limit, got, want)
		}
	}
}
