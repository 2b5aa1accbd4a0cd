package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
)

// TestMain lets a test run its own binary as the job.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "run" {
		main()
		return
	}
	m.Run()
}

func TestAcceptance(t *testing.T) {
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[string, committable] {
		dir := t.TempDir() // Each subtest needs an empty destination.
		return connectortest.SinkCase[string, committable]{
			Sink:   func() connector.Sink[string, committable] { return newSink(dir) },
			Record: strconv.Itoa,
			Read:   func() ([]int, error) { return read(dir) },
		}
	})
}

func TestEachNumberIsWrittenOnceDespiteACrash(t *testing.T) {
	dir := t.TempDir()
	run := func(wantCode int, args ...string) {
		t.Helper()
		cmd := exec.Command(os.Args[0], append([]string{"run", "--out", dir, "--http", "off"}, args...)...)
		log, err := cmd.CombinedOutput()
		t.Logf("the job's log:\n%s", log)
		if cmd.ProcessState.ExitCode() != wantCode {
			t.Fatalf("got %v, want the exit code %d", err, wantCode)
		}
	}
	run(3, "--crash-at", "600")
	run(0, "--parallelism", "3")
	got, err := read(dir)
	slices.Sort(got)
	if all, distinct := len(got), len(slices.Compact(got)); err != nil || all != records || distinct != records {
		t.Errorf("got %d numbers, of which %d differ, want %d; error: %v", all, distinct, records, err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*"+openSuffix)); len(left) > 0 {
		t.Errorf("these transactions are still open: %q", left)
	}
}

// read returns the numbers in all committed files, with duplicates.
func read(dir string) (numbers []int, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		for line := range strings.FieldsSeq(string(text)) {
			n, err := strconv.Atoi(line)
			if err != nil {
				return nil, err
			}
			numbers = append(numbers, n)
		}
	}
	return numbers, err
}
