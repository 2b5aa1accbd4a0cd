package main

import (
	"bufio"
	"cmp"
	"context"
	"flag"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestWatchRunsUntilInterrupted(t *testing.T) {
	expect.SkipOnWindows(t, "SIGINT for a child process")
	if testing.Short() {
		t.Skip("runs a child process")
	}
	t.Parallel()
	t.Run("generated token", func(t *testing.T) { watchWithToken(t, "") })
	t.Run("configured token", func(t *testing.T) { watchWithToken(t, "a-token-from-the-environment") })
}

// watchWithToken runs --watch with a token in the environment, or with none if token is "".
func watchWithToken(t *testing.T, token string) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	temp, runtimeDir := t.TempDir(), t.TempDir()
	cmd := exec.CommandContext(ctx, os.Args[0], "--watch", "--port", "0")
	cmd.Env, cmd.Stderr = append(os.Environ(), "TMPDIR="+temp, "XDG_RUNTIME_DIR="+runtimeDir), t.Output()
	if token != "" {
		cmd.Env = append(cmd.Env, "WEIR_HTTP_TOKEN="+token)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // It has been called already, unless the test has failed.
	}()
	lines := bufio.NewScanner(stdout)
	await := func(pattern string) []string {
		t.Helper()
		for want := regexp.MustCompile(pattern); lines.Scan(); {
			t.Log(lines.Text())
			if match := want.FindStringSubmatch(lines.Text()); match != nil {
				return match
			}
		}
		t.Fatalf("the output ended without a line that matches %s", pattern)
		return nil
	}

	url := await(`dashboard +(http://127\.0\.0\.1:\d+/)$`)[1]
	await(`result +/page/00, .*: [1-9][\d,]* requests`)
	resp, err := http.Get(url + "readyz")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("the job answers %s, want that it is ready", resp.Status)
	}
	entry := discovery.At(discovery.Dirs(runtimeDir)[:1], url)
	for sent, valid := range map[string]bool{"wrong": false, cmp.Or(token, entry.Token): true} {
		client, err := rest.NewJobClient(url, rest.Credentials{Token: func() (string, error) { return sent, nil }})
		if err == nil {
			_, err = client.Jobs(ctx)
		}
		if (err == nil) != valid {
			t.Errorf("with the token %q: %v", sent, err)
		}
	}

	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	await(`job +stopped$`)
	if err := cmd.Wait(); err != nil {
		t.Errorf("the command ended with %v, want exit code 0", err)
	}
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("the command left the files %v (%v)", left, err)
	}
}

func TestWatchRefusesFlagsThatDoNotApply(t *testing.T) {
	for args, want := range map[string]string{
		"--watch --json":       "--json does not apply",
		"--watch --timeout 1s": "--timeout does not apply",
		"--watch --port 70000": "from 0 to 65535",
		"--port 1":             "needs --watch",
	} {
		var o options
		f := flag.NewFlagSet("", flag.ContinueOnError)
		f.SetOutput(io.Discard)
		o.define(f)
		if err := f.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if err := o.check(f); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", args, err, want)
		}
	}
}
