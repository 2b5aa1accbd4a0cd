package local

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
)

func TestBadCheckpointDirScheme(t *testing.T) {
	t.Parallel()
	for dir, want := range map[string]string{
		"s3://bucket/weir":         "runner.WithStorage(s3.Storage())",
		"gs://bucket/weir":         "github.com/weirstream/weir/storage/gcs",
		"ftp://host/weir":          "no storage for ftp://",
		"s3:///weir":               "s3://bucket/weir",
		"s3://key:secret@bucket/x": "password",
	} {
		_, err := normalizeLocations(&Options{Checkpoint: checkpoint.Options{Dir: dir}})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ReplaceAll(err.Error(), dir, ""), "secret") {
			t.Errorf("%s: %v; want an error that mentions %s", dir, err, want)
		}
	}
}

func TestCheckpointDirIsMadeAbsolute(t *testing.T) {
	t.Parallel()
	abs, err := filepath.Abs("a/b")
	if err != nil {
		t.Fatal(err)
	}
	for in, want := range map[string]string{
		"a/b": abs, "file://" + abs: abs, "": "", checkpoint.Memory: checkpoint.Memory,
	} {
		o := Options{Checkpoint: checkpoint.Options{Dir: in}}
		if _, err := normalizeLocations(&o); err != nil || o.Checkpoint.Dir != want {
			t.Errorf("%q became %q, %v; want %q", in, o.Checkpoint.Dir, err, want)
		}
	}
}
