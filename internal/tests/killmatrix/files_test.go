//go:build unix && (long || killpoints)

package killmatrix

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

var s3Dir = flag.String("s3", "", "directory of a server that scripts/s3/s3.sh has started")

// fileOutput is a directory with the subdirectories numbered and totals. The S3 server stores each
// object as a file, so a bucket is read in the same way.
type fileOutput struct {
	*campaign
	dir string
	// url is the destination of the sinks, with %s for the id of a sink.
	url string
	// seen holds the content of each visible file when it was first observed, by path.
	seen map[string][]byte
	// marked holds the number of files in each folder that was observed with a marker.
	marked map[string]int
}

func newLocalFileOutput(c *campaign) output {
	dir := filepath.Join(c.dir, "out")
	return fileOutput{c, dir, filepath.Join(dir, "%s"), map[string][]byte{}, map[string]int{}}
}

func newS3FileOutput(c *campaign) output {
	c.Helper()
	port, err := os.ReadFile(filepath.Join(*s3Dir, "port"))
	if err != nil {
		c.Fatalf("-sink %s needs -s3 DIR: %v", *sinkName, err)
	}
	bucket := c.names.numbered
	dir := filepath.Join(*s3Dir, "data", bucket)
	if err := os.Mkdir(dir, 0o755); err != nil {
		c.Fatal(err)
	}
	c.Setenv("AWS_REGION", "us-east-1")
	c.Setenv("AWS_ACCESS_KEY_ID", "test")
	c.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")
	url := "s3://" + bucket + "/%s?endpoint=http://127.0.0.1:" + strings.TrimSpace(string(port))
	return fileOutput{c, dir, url, map[string][]byte{}, map[string]int{}}
}

func (o fileOutput) target() string { return o.url }

// list returns the paths of a sink's files. A file is hidden if an element of its path begins with
// a dot or an underscore.
func (o fileOutput) list(sink string) (visible, hidden []string) {
	o.Helper()
	root := filepath.Join(o.dir, sink)
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		switch name := strings.TrimPrefix(path, root); {
		case errors.Is(err, fs.ErrNotExist): // A running process has removed the directory.
		case err != nil || e.IsDir():
			return err
		case strings.Contains(name, "/.") || strings.Contains(name, "/_"):
			hidden = append(hidden, path)
		default:
			visible = append(visible, path)
		}
		return nil
	})
	if err != nil {
		o.Fatal(err)
	}
	return visible, hidden
}

func (o fileOutput) content(path string) []byte {
	o.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		o.Fatal(err)
	}
	return data
}

func (o fileOutput) observe() {
	o.Helper()
	for _, sink := range []string{"numbered", "totals"} {
		o.observeMarkers(sink)
		visible, _ := o.list(sink)
		for _, path := range visible {
			if _, ok := o.seen[path]; !ok {
				o.seen[path] = o.content(path)
			}
		}
	}
}

func (o fileOutput) read() ([]numbered, []total) {
	o.Helper()
	for path, first := range o.seen {
		if !bytes.Equal(o.content(path), first) {
			o.Errorf("%s has changed after it became visible", path)
		}
	}
	return readLines[numbered](o, "numbered"), readLines[total](o, "totals")
}

func readLines[T any](o fileOutput, sink string) (records []T) {
	o.Helper()
	visible, hidden := o.list(sink)
	hidden = slices.DeleteFunc(hidden, func(path string) bool { return isMarker(path) || isFolderNote(path) || isCommitNote(path) })
	if len(hidden) > 0 {
		o.Errorf("uncommitted files are left: %v", hidden)
	}
	for _, path := range visible {
		for line := range bytes.Lines(o.content(path)) {
			var v T
			if err := json.Unmarshal(line, &v); err != nil || !bytes.HasSuffix(line, []byte("\n")) {
				o.Fatalf("line %q of %s: %v", line, path, err)
			}
			records = append(records, v)
		}
	}
	return records
}
