package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// childVariable makes the test binary run the example.
const childVariable = "ARCHIVE_TEST_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) != "" {
		main()
	}
	os.Exit(m.Run())
}

const records = 100_000

func command(t *testing.T, out string, flags ...string) *exec.Cmd {
	args := append([]string{"run", "--http", "off", "--records", strconv.Itoa(records), "--out", out}, flags...)
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	return cmd
}

func run(t *testing.T, out string, flags ...string) {
	t.Helper()
	log, err := command(t, out, flags...).CombinedOutput()
	t.Logf("the job's log:\n%s", log)
	if err != nil {
		t.Fatal(err)
	}
}

func committed(t *testing.T, out string) []string {
	paths, err := filepath.Glob(filepath.Join(out, "*.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// wantEachRecordOnce also checks that only checkpoints and committed files remain.
func wantEachRecordOnce(t *testing.T, out string) {
	t.Helper()
	counts := map[string]int{}
	err := fs.WalkDir(os.DirFS(out), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(name, "_checkpoints/") {
			return err
		}
		if !strings.HasSuffix(name, ".jsonl") {
			return fmt.Errorf("the file %s remains", name)
		}
		content, err := os.ReadFile(filepath.Join(out, name))
		for line := range strings.Lines(string(content)) {
			counts[line]++
		}
		return err
	})
	if err != nil || len(counts) != records {
		t.Fatalf("%d different lines, %v", len(counts), err)
	}
	for n := range records {
		if count := counts[fmt.Sprintf("{\"n\":%d}\n", n)]; count != 1 {
			t.Fatalf("record %d occurs %d times", n, count)
		}
	}
}

func TestEachDirectoryIsWrittenOnce(t *testing.T) {
	t.Parallel()
	first, second := t.TempDir(), t.TempDir()
	for _, out := range []string{first, second, first} {
		run(t, out, "--rate", "0")
		wantEachRecordOnce(t, out)
	}
}

func TestInvalidRateFails(t *testing.T) {
	t.Parallel()
	if log, err := command(t, t.TempDir(), "--rate", "-1").CombinedOutput(); err == nil || !bytes.Contains(log, []byte("not negative")) {
		t.Fatalf("%v\n%s", err, log)
	}
}

func TestKilledAndRescaled(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for _, parallelism := range []string{"3", "1", "4"} {
		want := len(committed(t, out)) + 6
		var log bytes.Buffer
		cmd := command(t, out, "--rate", "500", "--parallelism", parallelism, "--checkpoint-interval", "20ms")
		cmd.Stderr = &log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		for len(committed(t, out)) < want {
			select {
			case err := <-ended:
				t.Fatalf("the job has ended early: %v\n%s", err, &log)
			case <-poll.C:
			}
		}
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		<-ended
	}
	run(t, out, "--rate", "0", "--parallelism", "2")
	wantEachRecordOnce(t, out)
}
