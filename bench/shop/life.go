package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// runLife runs the processes of the life cycle in turn, and compares their reports.
func runLife(ctx context.Context, s settings) error {
	phases := []string{"changes", "restart", "deployment", "fresh"}
	last := slices.Index(phases, s.until)
	if last < 0 {
		return fmt.Errorf("-until %s is not one of %v", s.until, phases)
	}
	if entries, _ := os.ReadDir(s.dir); len(entries) > 0 {
		return fmt.Errorf("%s is not empty; -life needs a new directory", s.dir)
	}
	executable, err := os.Executable()
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "shop")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	var before result
	for _, phase := range phases[:last+1] {
		switch phase {
		case "deployment":
			if executable, err = otherExecutable(executable, scratch); err != nil {
				return err
			}
		case "fresh":
			s.dir = filepath.Join(scratch, "checkpoints")
		}
		r, err := spawn(ctx, executable, phase, s.dir)
		switch {
		case err != nil:
			return fmt.Errorf("phase %s: %w", phase, err)
		case phase == "deployment" && r.First == before.Last:
			return errors.New("the deployment has changed no report")
		case (phase == "restart" || phase == "fresh") && r.First != before.Last:
			return fmt.Errorf("the reports of the phase %s differ from those of the phase %s", phase, before.Phase)
		}
		before = r
	}
	return nil
}

// otherExecutable copies an executable to dir, with one more byte, so that the job finds another checksum.
func otherExecutable(path, dir string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	other := filepath.Join(dir, "shop")
	return other, os.WriteFile(other, append(content, 0), 0o755)
}

// phaseVariable has the phase of a child process. With a flag, each phase would compute the tables again.
const phaseVariable = "SHOP_PHASE"

// spawn runs a child process with the flags of this process, prints its results, and returns the last.
func spawn(ctx context.Context, executable, phase, dir string) (r result, err error) {
	cmd := exec.CommandContext(ctx, executable, slices.Concat(os.Args[1:], []string{"-dir", dir})...)
	cmd.Env = append(os.Environ(), phaseVariable+"="+phase)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	for line := range bytes.Lines(out) {
		if err := json.Unmarshal(line, &r); err != nil {
			return r, err
		}
		fmt.Println(r)
	}
	if r.Phase == "changes" { // The process kills itself after this result.
		return r, nil
	}
	return r, err
}
