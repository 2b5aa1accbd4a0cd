package testhost

import (
	"archive/zip"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// exitTimeout is the time after which a child is killed if the end of its input has not ended it.
const exitTimeout = 12 * time.Second

// FromJar returns the Plan and the Launch for a file that "JOB flink jar" has written. It unpacks the
// binary next to the file. The default parallelism is 1. All children write to stdout and stderr at once.
func FromJar(path string, stdout, stderr io.Writer) (Config, error) {
	jar, err := zip.OpenReader(path)
	if err != nil {
		return Config{}, err
	}
	defer jar.Close()
	text, textErr := fs.ReadFile(jar, "weir/plan.properties")
	job, jobErr := fs.ReadFile(jar, "weir/job.json")
	p, planErr := parsePlan(string(text))
	if err = cmp.Or(textErr, jobErr, planErr); err == nil && p.binary == "" {
		p.binary, err = unpackBinary(jar, path)
	}
	if err != nil {
		return Config{}, fmt.Errorf("job jar %s: %w", path, err)
	}
	return Config{Plan: p.Plan, Launch: func(ctx context.Context, slot int, dir string) error {
		if err := os.WriteFile(filepath.Join(dir, "job.json"), job, 0o600); err != nil {
			return err
		}
		role := "worker"
		if slot == Master {
			role = "master"
		}
		cmd := exec.CommandContext(ctx, p.binary, slices.Concat(p.args, []string{"flink", "child", role, dir, "0"})...)
		stdin, err := cmd.StdinPipe()
		if err != nil {
			return err
		}
		cmd.Stdout = stdout
		cmd.Stderr = stderr
		cmd.Cancel = stdin.Close
		cmd.WaitDelay = exitTimeout
		return cmd.Run()
	}}, nil
}

func unpackBinary(jar fs.FS, jarPath string) (string, error) {
	program, err := fs.ReadFile(jar, "weir/bin/"+runtime.GOARCH)
	path, absErr := filepath.Abs(jarPath + ".bin")
	if err := errors.Join(err, absErr); err != nil {
		return "", err
	}
	return path, os.WriteFile(path, program, 0o700)
}

// jarPlan is the content of plan.properties.
type jarPlan struct {
	Plan
	binary string
	args   []string
}

// parsePlan reads the subset of Java's properties format that package flink writes.
func parsePlan(text string) (p jarPlan, err error) {
	unescape := strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\f`, "\f", `\ `, " ")
	values := map[string]string{}
	for line := range strings.SplitSeq(text, "\n") {
		key, value, _ := strings.Cut(line, "=")
		values[key] = unescape.Replace(value)
	}
	number := func(limit int, format string, args ...any) int {
		key := fmt.Sprintf(format, args...)
		n, parseErr := strconv.Atoi(values[key])
		if parseErr != nil || n < 0 || n >= limit {
			err = cmp.Or(err, fmt.Errorf("plan.properties: %s is %q, and not a number below %d", key, values[key], limit))
			return 0
		}
		return n
	}
	p.Fingerprint, p.binary = values["fingerprint"], values["binary"]
	for i := range number(len(values), "args") {
		p.args = append(p.args, values["arg."+strconv.Itoa(i)])
	}
	stages := number(len(values), "stages")
	for i := range stages {
		p.Parallelism = append(p.Parallelism, max(number(1<<15+1, "stage.%d.parallelism", i), 1))
	}
	for i := range number(len(values), "edges") {
		p.Edges = append(p.Edges, Edge{number(stages, "edge.%d.from", i), number(stages, "edge.%d.to", i)})
	}
	return p, err
}
