//go:build unix && (long || killpoints)

package killmatrix

import (
	"bytes"
	"fmt"
	"math/rand/v2"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const broadcastRowBytes = 1000

// broadcastRow returns an incompressible row.
func broadcastRow(key int64) []byte {
	row := make([]byte, broadcastRowBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(key), byte(key >> 8), byte(key >> 16)}).Read(row) // It cannot fail.
	return row
}

// buildBroadcast builds a job that loads a table once and never changes it. All subtasks read rows, so the copies
// differ in their order. The job fails if a row is wrong.
func buildBroadcast(s *stream.Job, rows int64) {
	key := func(i int64) int64 { return i % rows }
	table := stream.Broadcast(stream.From(s, "table", datagen.Source(rows, key)))
	events := stream.KeyBy(stream.From(s, "events", datagen.Source(-1, key, datagen.Rate(50))), key)
	found := stream.KeyedBroadcastProcess(stream.Connect(events, table), "lookup", func(r *state.Registry) *rowLookup {
		return &rowLookup{state.BroadcastIn[int64, []byte](r, "rows")}
	})
	stream.To(found, "out", connector.Discard[int64]())
}

type rowLookup struct {
	rows state.Broadcast[int64, []byte]
}

func (l *rowLookup) ProcessBroadcast(_ *stream.Ctx[int64, int64], key int64) error {
	return l.rows.Put(key, broadcastRow(key))
}

func (l *rowLookup) Process(_ *stream.Ctx[int64, int64], key int64) error {
	row, _, err := l.rows.Get(key)
	if err == nil && !bytes.Equal(row, broadcastRow(key)) {
		return fmt.Errorf("row %d is missing or wrong", key)
	}
	return err
}
