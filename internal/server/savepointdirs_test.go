package server

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestConfineDirectories(t *testing.T) {
	expect.SkipOnWindows(t, "Unix paths and symbolic links")
	t.Chdir(t.TempDir())
	top, err := os.Getwd()
	err = errors.Join(err, os.MkdirAll("data/sp", 0o700), os.MkdirAll("data2/sp", 0o700),
		os.Symlink("../data2", "data/out"), os.Symlink("../missing", "data/dangling"), os.Symlink("sp", "data/in"),
		os.Symlink("data", "alias"), os.Symlink("../data/sp", "data2/back"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		where         string
		write, delete bool
	}{
		{"TOP/data", true, false},
		{"TOP/data/", true, false},
		{"TOP/data/_metadata", true, false},
		{"TOP/data/sp", true, true},
		{"TOP/data/sp/_metadata", true, true},
		{"TOP/data/new/deeper", true, true},
		{"TOP/data/..x", true, true},
		{"TOP/data/in", true, true},
		{"TOP/alias/sp", true, true},
		{"data/sp", true, true},
		{"file://TOP/data/sp", true, true},
		{"TOP/data2/back", true, false},
		{"TOP", false, false},
		{"TOP/data2", false, false},
		{"TOP/data2/sp", false, false},
		{"TOP/data/../data2/sp", false, false},
		{"TOP/data/out/../sp", false, false},
		{"TOP/data/out", false, false},
		{"TOP/data/out/new", false, false},
		{"TOP/data/out/_metadata", false, false},
		{"TOP/data/dangling", false, false},
		{"TOP/data/dangling/new", false, false},
		{"file://TOP/data2/sp", false, false},
		{"file://hostTOP/data/sp", false, false},
		{"s3://bucketTOP/data/sp", false, false},
		{"TOP/data/\x00", false, false},
	} {
		for _, root := range []string{top + "/data", "file://" + top + "/data/", "alias"} {
			where := strings.Replace(c.where, "TOP", top, 1)
			_, write := confine(root, where, writeSavepoint)
			_, remove := confine(root, where, deleteSavepoint)
			if write != c.write || remove != c.delete {
				t.Errorf("%s below %s: write %v, delete %v", c.where, root, write, remove)
			}
		}
	}
}

func TestConfineURLs(t *testing.T) {
	for _, c := range [][3]string{ // the root, the request, and the location to use or ""
		{"s3://b/sp", "s3://b/sp", "s3://b/sp"},
		{"s3://b/sp/", "s3://b/sp//x/", "s3://b/sp/x"},
		{"s3://b", "s3://b/x", "s3://b/x"},
		{"hdfs:///", "hdfs:///x", "hdfs:///x"},
		{"s3://b/sp?region=a", "s3://b/sp/x", "s3://b/sp/x?region=a"},
		{"s3://b/sp?region=a", "s3://b/sp/x?region=a", "s3://b/sp/x?region=a"},
		{"s3://b/sp?region=a", "s3://b/sp/x?region=b", ""},
		{"s3://b/sp?region=a", "s3://b/sp/x?", ""},
		{"s3://b/sp?region=a", "s3://b/sp/x?region=a&endpoint=other.invalid", ""},
		{"s3://b/sp", "s3://b/sp/x?endpoint=other.invalid", ""},
		{"s3://b/sp", "s3://b/sp2", ""},
		{"s3://b/sp", "s3://b/sp/../x", ""},
		{"s3://b/sp", "s3://b/sp/%2e%2e/x", ""},
		{"s3://b/sp", `s3://b/sp/..\x`, ""},
		{"s3://b/sp", "s3://b/sp#x", ""},
		{"s3://b", "s3://b2/x", ""},
		{"s3://b", "s3://b@c/x", ""},
		{"s3://b/sp", "gs://b/sp", ""},
		{"s3://b/sp", "/sp", ""},
		{"hdfs://n/sp", "hdfs://root@n/sp", ""},
		{"hdfs:///sp", "hdfs://other.invalid/sp", ""},
	} {
		if got, ok := confine(c[0], c[1], writeSavepoint); ok != (c[2] != "") || ok && got != c[2] {
			t.Errorf("%s below %s: %q, %v", c[1], c[0], got, ok)
		}
	}
	for where, want := range map[string]bool{"s3://b/sp/x": true, "s3://b/sp/x/_metadata": true, "s3://b/sp": false, "s3://b/sp/_metadata": false, "s3://b": false} {
		if _, ok := confine("s3://b/sp", where, deleteSavepoint); ok != want {
			t.Errorf("delete %s: %v", where, ok)
		}
	}
}

// FuzzConfine checks that an allowed URL has the bucket, the prefix and the parameters of its root.
func FuzzConfine(f *testing.F) {
	for _, s := range []string{"s3://b/sp/x", "s3://b/sp/%2e%2e", "s3://b/sp?region=a", "S3://b/sp/%3F", "/sp"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, where string) {
		for _, action := range []savepointAction{writeSavepoint, deleteSavepoint} {
			allowed, ok := confine("s3://b/sp?region=a", where, action)
			if !ok {
				continue
			}
			u, err := url.Parse(allowed)
			if err != nil || u.Scheme != "s3" || u.Host != "b" || u.RawQuery != "region=a" || !strings.HasPrefix(u.Path+"/", "/sp/") || strings.Contains(u.Path+"/", "/../") {
				t.Errorf("%s %q is allowed as %q", action, where, allowed)
			}
		}
	})
}

func TestSavepointDirsLimitRequests(t *testing.T) {
	allowed := t.TempDir()
	byDefault := t.TempDir()
	other := t.TempDir()
	h := newHarness(t, func(c *Config) { c.SavepointDirs, c.Checkpoints.SavepointDir = []string{allowed}, byDefault })
	h.job.take = func(_ context.Context, _, dir string) (string, error) {
		if strings.HasPrefix(dir, other) {
			t.Errorf("the job was asked to write to %s", dir)
		}
		return dir, nil
	}
	for path, field := range map[string]string{"/jobs/JOB/savepoints": "target-directory", "/jobs/JOB/stop": "targetDirectory", "/savepoint-disposal": "savepoint-path"} {
		body := func(dir string) string { return fmt.Sprintf("{%q:%q}", field, filepath.Join(dir, "x")) }
		h.want("POST", path, body(allowed), 202, nil)
		h.want("POST", path, body(byDefault), 202, nil)
		text := fmt.Sprint(h.want("POST", path, body(other), 403, nil))
		if !strings.Contains(text, "http.savepoint-dirs") || !strings.Contains(text, allowed) {
			t.Errorf("%s: %s", path, text)
		}
	}
	h.want("POST", "/jobs/JOB/savepoints", "", 202, nil)
}
