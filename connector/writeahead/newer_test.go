package writeahead

import (
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestNewerRecordsOfTheCommitter(t *testing.T) {
	for _, name := range []string{"published/lin-a1", "retained/lin-a1-2"} {
		j := newJob(t, Retain(time.Hour, 1<<20))
		j.attempt, j.checkpoint = 1, 2
		j.put(name, []byte(`{"marker":"of another type","version":2}`))
		expect.Newer(t, j.start().sweep(), name)
	}
}

// builtInCodec has a version of a format of Weir's own sinks.
type builtInCodec struct {
	codec.Codec[int]
	version int
}

func (c builtInCodec) Format() codec.Format { return codec.Format{ID: "weir.test", Version: c.version} }

func TestNewerRecordsInTheLog(t *testing.T) {
	j := newJob(t)
	j.sink = New(builtInCodec{codec.Int(), 2}, j.db.open)
	held := j.start().barrier(1)
	j.sink = New(builtInCodec{codec.Int(), 1}, j.db.open)
	expect.Newer(t, j.start().commit(held), "version 2 of the format weir.test")
}
