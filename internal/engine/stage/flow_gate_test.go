package stage

import (
	"math"
	"testing"

	"github.com/weirstream/weir/connector"
)

// endless is a source that always has more. Its first polls emit the rest of a batch.
type endless struct {
	Source
	rest, polls int
}

func (s *endless) Input(bool) *Receiver                { return &Receiver{} }
func (s *endless) OnActive(func())                     {}
func (s *endless) NextProcessingTime() (int64, bool)   { return 0, false }
func (s *endless) Loaded() bool                        { return true }
func (s *endless) Released() (int64, bool)             { return 0, false }
func (s *endless) ReadUntil(now int64) int64           { return now }
func (s *endless) OwnTime() int64                      { return math.MinInt64 }
func (s *endless) BacklogRead() bool                   { return true }
func (s *endless) Pending() bool                       { return s.polls < s.rest }
func (s *endless) Watermark(int64, bool) (int64, bool) { return math.MinInt64, false }

func (s *endless) Poll() (connector.Status, bool, error) {
	s.polls++
	return connector.More, false, nil
}

// A barrier waits for the rest of a batch, so a closed gate must let that rest through.
func TestClosedGateStopsASourceAfterItsPendingRecords(t *testing.T) {
	source, gate := &endless{rest: 2}, &Gate{}
	task := NewTask(TaskConfig{Contexts: []*Context{{}}, Operators: []Operator{source}, Waker: NewWaker(), Gate: gate})
	gate.Close()
	gate.Close()
	task.Waker.PrepareWait()
	gate.Open()
	task.steps(t, 5)
	if source.polls != 2 || len(task.Waker.C) != 0 {
		t.Errorf("with one holder left: %d polls and %d wake-ups, want 2 and 0", source.polls, len(task.Waker.C))
	}
	gate.Open()
	task.steps(t, 5)
	if source.polls != 7 || len(task.Waker.C) != 1 {
		t.Errorf("with the gate open: %d polls and %d wake-ups, want 7 and 1", source.polls, len(task.Waker.C))
	}
}
