package strict

import "testing"

// failures counts the calls of Errorf.
type failures struct {
	testing.TB
	count int
}

func (f *failures) Errorf(string, ...any) { f.count++ }

func TestOnlyUnprovokedWarningsFail(t *testing.T) {
	f := &failures{TB: t}
	log := Logger(f, "late")
	log.Info("WARN is no level here")
	log.Warn("a late record")
	if f.count != 0 {
		t.Fatalf("%d failures before the first unprovoked warning", f.count)
	}
	log.Warn("a lost record")
	Check(f, "INFO job started\nwarning: an option has no effect\n")
	if f.count != 2 {
		t.Errorf("got %d failures, want 2", f.count)
	}
}
