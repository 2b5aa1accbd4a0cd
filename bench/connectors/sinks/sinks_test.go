package main

import (
	"testing"
	"time"
)

// Each run checks the number of its records.
func TestFileRuns(t *testing.T) {
	s := settings{records: 5000, noteBytes: 24, parallelism: 2, interval: time.Second}
	if err := comparisons()["files"].compare(t.Context(), "files", s, 1); err != nil {
		t.Fatal(err)
	}
	if err := checkLines(t.TempDir(), s); err == nil {
		t.Error("an empty directory passes the check")
	}
}
