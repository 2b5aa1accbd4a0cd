//go:build long

package runner

import (
	"context"
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/stream"
)

func refuseOdd(n int) int {
	if n%2 == 1 {
		panic("an odd number")
	}
	return n
}

func buildOdd(j *stream.Job) {
	numbers := stream.FromSlice(j, "numbers", []int{70001, 2, 70003, 4, 6})
	stream.To(stream.Map(numbers, refuseOdd, stream.MaxBadRecordsPerHour(2)), "out", connector.Discard[int]())
}

// wantSetAside compares the visible records of a directory, in any order.
func wantSetAside(t *testing.T, dir string, want ...int) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	var got []int
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for text := range strings.Lines(string(data)) {
			var line struct {
				Operator, Error string
				Record          int
			}
			if err := json.Unmarshal([]byte(text), &line); err != nil || line.Operator != "map-2" || !strings.Contains(line.Error, "an odd number") {
				t.Fatalf("line %s: %v", text, err)
			}
			got = append(got, line.Record)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s holds %v, want %v", dir, got, want)
	}
}

func TestBadRecordsAreSetAside(t *testing.T) {
	const checkpoints = "execution.checkpointing: {interval: 1 h, dir: DIR/checkpoints}\n"
	for name, settings := range map[string]string{
		"no checkpoints": "",
		"exactly once":   checkpoints,
		"at least once":  checkpoints + "execution.checkpointing.mode: at-least-once",
		"batch":          "execution.runtime-mode: batch",
		"chunked batch":  "execution.runtime-mode: batch\nexecution.checkpointing.dir: DIR/checkpoints",
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file := filepath.Join(dir, "weir.yaml")
			if err := os.WriteFile(file, []byte(strings.ReplaceAll("bad-records:\n  numbers:\n    dir: DIR\n"+settings, "DIR", dir)), 0o600); err != nil {
				t.Fatal(err)
			}
			h, err := Start(t.Context(), "odd", buildOdd, WithParallelism(2), WithConfigFile(file),
				WithEnvironment([]string{"WEIR_BAD_RECORDS_MAP_2_DIR=" + dir}), WithOption("bad-records.out.dir", "file://"+dir))
			if err == nil {
				err = h.Wait()
			}
			if err != nil {
				t.Fatal(err)
			}
			wantSetAside(t, dir, 70001, 70003)
			if s := h.Status(); s.RecordsIn != 5 || s.RecordsOut != 3 {
				t.Errorf("%d records in and %d out, want 5 and 3", s.RecordsIn, s.RecordsOut)
			}
		})
	}
}

func TestBadRecordsLimitOverridesCode(t *testing.T) {
	dir := t.TempDir()
	err := Run(t.Context(), "odd", buildOdd, WithParallelism(1), WithOption("bad-records.map-2.dir", dir),
		WithEnvironment([]string{"WEIR_BAD_RECORDS_MAP_2_MAX_PER_HOUR=1"}))
	if err == nil || !strings.Contains(err.Error(), "more than 1 bad records") {
		t.Errorf("got %v", err)
	}
	wantSetAside(t, dir, 70001) // Without checkpoints, a failing job still publishes.
}

func TestBadRecordsKeys(t *testing.T) {
	for _, tc := range []struct {
		args, variable string
		code           int
		want           string
	}{
		{"graph -D bad-records.out.dir=/bad", "", exitDone, "out.bad-records"},
		{"graph -D bad-records.out.max-per-hour=-1", "", exitDone, "bad-records.out.max-per-hour"},
		{"graph -D bad-records.out.max-per-hour=0", "", exitUsage, "at least 1, or -1"},
		{"graph -D bad-records.number.dir=x", "", exitUsage, "did you mean bad-records.numbers.dir?"},
		{"graph -D bad-records.elsewhere.dir=x", "", exitUsage, `id "elsewhere"; its ids are numbers, map-2, out`},
		{"graph -D bad-records.out.dri=x", "", exitUsage, `did you mean "bad-records.out.dir"`},
		{"graph -D bad-records.out.dir=s3://b/x", "", exitUsage, "runner.WithStorage"},
		{"graph", "WEIR_BAD_RECORDS_MAP_3_DIR=x", exitUsage, "did you mean WEIR_BAD_RECORDS_MAP_2_DIR?"},
		{"run -p 1 -D bad-records.log-content=true", "", exitFailed, ": 70001"},
	} {
		h := newHarness(buildOdd, newEmbedded, WithEnvironment([]string{tc.variable}))
		if code := h.run(strings.Fields(tc.args)); code != tc.code || !strings.Contains(h.out.String()+h.err.String(), tc.want) {
			t.Errorf("%+v: exit code %d\n%s%s", tc, code, &h.out, &h.err)
		}
	}
	if err := config.New("a-b", "a.b").Environ([]string{"WEIR_BAD_RECORDS_A_B_DIR=x"}); err == nil || !strings.Contains(err.Error(), "can mean") {
		t.Errorf("an ambiguous variable: %v", err)
	}
}

func TestBadRecordsKeysAreShippedToFlink(t *testing.T) {
	j, err := prepare("odd", buildOdd, settings{onFlink: true, environ: []string{"WEIR_BAD_RECORDS_MAP_2_DIR=bad", "WEIR_BAD_RECORDS_MAP_2_MAX_PER_HOUR=-1"}})
	if err != nil {
		t.Fatal(err)
	}
	options, err := j.shippedOptions()
	if err != nil {
		t.Fatal(err)
	}
	child, err := newHarness(buildOdd, nil).prepareChild(&shippedJob{Options: options})
	if err != nil {
		t.Fatal(err)
	}
	if f := child.graph.Nodes[1].Failures; !f.SetAside || f.MaxPerHour != -1 || !filepath.IsAbs(child.text("bad-records.map-2.dir")) || len(child.plan.Stages) != 1 {
		t.Errorf("the options %+v give %+v and %d stages", options, f, len(child.plan.Stages))
	}
}

// directoryScheme serves each URL test://… from one directory.
type directoryScheme string

func (directoryScheme) Schemes() []string { return []string{"test"} }
func (d directoryScheme) Open(context.Context, *url.URL) (storage.Blobs, error) {
	return file.New(string(d)), nil
}

func TestBadRecordsAtAURL(t *testing.T) {
	for _, mode := range []string{"exactly-once", "at-least-once"} {
		dir := t.TempDir()
		err := Run(t.Context(), "odd", buildOdd, WithStorage(directoryScheme(dir)), WithOption("bad-records.map-2.dir", "test://bucket/bad?region=x"),
			WithOption(config.CheckpointDir, t.TempDir()), WithOption(config.CheckpointInterval, "1 h"), WithOption(config.CheckpointMode, mode), WithOption(config.RestartType, "none"))
		if err != nil {
			t.Fatal(err)
		}
		wantSetAside(t, dir, 70001, 70003)
	}
}
