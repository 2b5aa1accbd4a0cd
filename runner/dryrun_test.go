package runner

import (
	"flag"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestInvalidReprocessingAndDryRuns(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	expect.Symlink(t, dir, link)
	for args, want := range map[string]string{
		"run --start-at 2026-03-01T09:00:00":           "must be a time with a zone",
		"run --publish-from 2026-03-01T09:00:00.0001Z": "at most milliseconds",
		"run --dry-run --fresh":                        `"--fresh" is not a local directory`,
		"run --dry-run s3://bucket/results":            "is not a local directory",
		"run --dry-run " + link + "/job/results":       "is in the checkpoint directory",
		"flink jar job.jar --dry-run results":          "does not run on Flink",
	} {
		h := newHarness(buildPipe, nil)
		if code := h.run(append(strings.Fields(args), "--checkpoint-dir", dir)); code != exitUsage || !strings.Contains(h.err.String(), want) {
			t.Errorf("%s: exit code %d: %s", args, code, &h.err)
		}
	}
}

func TestJobKeepsItsOwnFlagsForReprocessing(t *testing.T) {
	var dry bool
	var start, from string
	maker, made := fake(finish)
	h := newHarness(buildPipe, maker, Flags(func(f *flag.FlagSet) {
		f.BoolVar(&dry, "dry-run", false, "")
		f.StringVar(&start, "start-at", "", "")
		f.StringVar(&from, "publish-from", "", "")
	}))
	code := h.run(strings.Fields("run --dry-run --start-at a --publish-from b -D execution.publish-from=1970-01-01T01:01+01:00"))
	if code != exitDone || !dry || start != "a" || from != "b" {
		t.Fatalf("exit code %d: %s", code, &h.err)
	}
	if r := made().graph.Reprocess; r.StartAt != nil || r.PublishFrom == nil || *r.PublishFrom != 60_000 {
		t.Errorf("the engine has the times %+v", r)
	}
}
