package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

const words = `apple apricot avocado almond anise artichoke arugula asparagus banana basil bean
	cabbage carrot cashew celery cherry chestnut chili coconut cucumber`

func TestAcceptance(t *testing.T) {
	connectortest.TestSource(t, connectortest.SourceSuite[string, split, enumeration]{
		New:  func() connector.Source[string, split, enumeration] { return folderSource{dir: "testdata"} },
		Want: strings.Fields(words),
	})
}

func TestSurvivesCrashes(t *testing.T) {
	got := streamtest.Survives(t, func(job *stream.Job) stream.Stream[string] {
		return stream.From(job, "lines", folderSource{dir: "testdata"})
	}, streamtest.AtRecord(7).Then(3), streamtest.AtRecord(5).Then(1))
	if want := strings.Fields(words); len(got) != len(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNewFilesAreReadAndReported(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	run, err := connectortest.StartSource(folderSource{dir: dir, watch: time.Millisecond}, 2, nil, nil)
	must(err)
	want := []string{"first", "second"}
	for i, line := range want {
		path := filepath.Join(dir, line)
		must(os.WriteFile(path, []byte(line), 0o600))
		must(os.Rename(path, path+".txt"))
		must(run.Until(t.Context(), func() bool { return run.Context.Counter("filesRead") > int64(i) }))
	}
	must(run.Close())
	if got := run.Values(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
