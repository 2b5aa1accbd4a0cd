package state_test

import (
	"fmt"
	"io"

	"github.com/weirstream/weir/state"
)

// mean keeps its working data in fields, and stores it in a format of its own.
type mean struct {
	sum, count int64
	stored     state.Raw
}

// Snapshot is the hook that a job calls before each snapshot. The bytes begin with a version.
func (m *mean) Snapshot() error {
	m.stored.Clear()
	return m.stored.Add(func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "v1 %d %d", m.sum, m.count)
		return err
	})
}

// load is for the hook Initialize. After a change of the parallelism, a subtask may have several parts or none.
func (m *mean) load() error {
	for part := range m.stored.Parts() {
		var sum, count int64
		if _, err := fmt.Fscanf(part, "v1 %d %d", &sum, &count); err != nil {
			return fmt.Errorf("read the stored mean: %w", err)
		}
		m.sum += sum
		m.count += count
	}
	return nil
}

// A function writes raw state before a snapshot, and reads it after a restore. Here the example makes the job's calls.
func ExampleRawIn() {
	stored := state.RawIn(state.NewRegistry("scores"), "mean")
	running := &mean{sum: 12, count: 3, stored: stored}
	fmt.Println(running.Snapshot())

	restored := &mean{stored: stored}
	fmt.Println(restored.load())
	fmt.Println(restored.sum / restored.count)
	// Output:
	// <nil>
	// <nil>
	// 4
}
