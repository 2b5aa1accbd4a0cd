package stage

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/liveread"
)

// markers is an output that notes E for the end of an epoch, and C for the barrier of a checkpoint.
type markers struct {
	Writer
	passed string
}

func (*markers) HasRoom() bool { return true }

func (m *markers) Control(e Element) {
	m.passed += map[Kind]string{EpochEnd: "E", CheckpointBarrier: "C"}[e.Kind]
}

func TestEpochGivesWayToACheckpointThatCrossesIt(t *testing.T) {
	for _, c := range []struct {
		// inputs has the elements of each input. D is a drain, which stands for a record.
		inputs, passed string
		// unread is the number of elements that wait, and void describes an alignment in progress.
		unread int
		void   bool
	}{
		{"ED E", "E", 0, false},
		{"ED D", "", 1, false},
		{"EC EC", "EC", 0, false},
		{"CE CE", "CE", 0, false},
		{"EC CE", "CE", 0, false},
		{"CE EC", "CE", 0, false},
		{"EDC C", "C", 0, true},
		{"C EDC", "C", 0, true},
		{"ECD CE D", "", 2, true},
	} {
		var inputs []Input
		for text := range strings.FieldsSeq(c.inputs) {
			q := new(queue)
			for _, letter := range text {
				*q = append(*q, Element{Kind: map[rune]Kind{'E': EpochEnd, 'C': CheckpointBarrier, 'D': Drained}[letter], Barrier: &Barrier{ID: 1}})
			}
			inputs = append(inputs, q)
		}
		task, _ := tickingTask(inputs, &quiet{&ticking{snapshot: func() (Part, error) { return Part{}, nil }}})
		out := new(markers)
		task.Outputs, task.Epoch = []Writer{out}, EpochConfig{Epochs: new(liveread.Epochs), Outputs: []Writer{out}}
		task.steps(t, 20)
		unread := 0
		for _, in := range inputs {
			unread += len(*in.(*queue))
		}
		if out.passed != c.passed || unread != c.unread || task.epoch.void != c.void {
			t.Errorf("%s: passed %q with %d unread elements, void is %t; want %q, %d, %t", c.inputs, out.passed, unread, task.epoch.void, c.passed, c.unread, c.void)
		}
	}
}

// The producer of the blocked input may have to pass on the barrier for which the other task waits.
func TestTaskGivesWayIfAnotherVoidsTheEpoch(t *testing.T) {
	for _, voidsFirst := range []bool{false, true} {
		epochs := new(liveread.Epochs)
		run := func(inputs ...Input) *Task {
			task, _ := tickingTask(inputs, &quiet{&ticking{}})
			task.Epoch.Epochs = epochs
			task.steps(t, 5)
			return task
		}
		cross := func() { run(&queue{{Kind: EpochEnd}}, &queue{{Kind: CheckpointBarrier, Barrier: &Barrier{ID: 1}}}) }
		if voidsFirst {
			cross()
		}
		blocked := &queue{{Kind: EpochEnd}, {Kind: Drained}}
		task := run(blocked, new(queue))
		if !voidsFirst {
			cross()
		}
		if err := task.handleMessages(); err != nil {
			t.Fatal(err)
		}
		task.steps(t, 5)
		if len(*blocked) > 0 {
			t.Errorf("the task blocks an input for a void epoch; it was void before the alignment: %t", voidsFirst)
		}
	}
}
