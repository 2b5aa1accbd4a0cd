package filesink

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestFolderThatTheDestinationRefusesIsABadRecord(t *testing.T) {
	remote := func(url string) Destination { return Remote(&renamedScheme{}, url) }
	long := strings.Repeat(strings.Repeat("x", 199)+"/", 3) + "x"
	refused := map[string]Destination{
		long:                           remote("s3://bucket/" + long),
		strings.Repeat(":", 90):        remote("hdfs://node/out"),
		long + "%":                     remote("azblob://bucket/" + long),
		strings.Repeat("a/", 70) + "a": remote("azblob://bucket"),
	}
	if runtime.GOOS == "linux" {
		refused[long+"y"] = Local(t.TempDir() + strings.Repeat("/"+long, 6))
	}
	for folder, to := range refused {
		a := start(t, New(to, Lines()).WithFolder(func(s string) string { return s }), 1)
		check(t, a.tryWrite("at=12:00"))
		err := a.tryWrite(folder)
		if _, ok := errors.AsType[*connector.RecordError](err); !ok || !strings.Contains(err.Error(), "cannot hold files") {
			t.Errorf("%.40s: got %v", to, err)
		}
	}
	expect.Error(t, New(remote("s3://bucket/"+long+"/"+long), Lines()).err, "longer than 1024 bytes")
}
