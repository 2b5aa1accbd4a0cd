package stage

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// journal is an operator that logs its batches, watermarks and snapshots in the notation of scripted.
type journal struct {
	quiet
	log []string
}

func (o *journal) Input(bool) *Receiver {
	return &Receiver{Receive: func(b *Rows) error {
		o.log = append(o.log, strings.Join(Vals[string](b), ","))
		return nil
	}}
}

func (o *journal) Advance(wm int64, _ int) (bool, error) {
	o.log = append(o.log, fmt.Sprint("w", wm))
	return false, nil
}

func (o *journal) Snapshot(*Barrier) (Part, error) {
	o.log = append(o.log, "|")
	return Part{}, nil
}

// scripted returns an input. "1,2" is a batch with these event times, "w3" a watermark and "|" a barrier.
func scripted(script string) Input {
	free := freeListUpTo(&Layout{Records: erased.Of[string]()}, batchMax)
	var q queue
	for word := range strings.FieldsSeq(script) {
		switch {
		case word == "|":
			q = append(q, Element{Kind: CheckpointBarrier, Barrier: &Barrier{ID: 1}})
		case word == "idle":
			q = append(q, Element{Kind: Idle})
		case word[0] == 'w':
			wm, _ := strconv.ParseInt(word[1:], 10, 64)
			q = append(q, Element{Kind: Watermark, Time: wm})
		default:
			b := free.take(0)
			for v := range strings.SplitSeq(word, ",") {
				at, _ := strconv.ParseInt(v, 10, 64)
				b.add(&Rows{Vals: erased.SliceOf([]string{v}), Times: []int64{at}}, 0, 1)
			}
			q = append(q, Element{Kind: Data, Batch: b})
		}
	}
	return &q
}

func TestMergedBatchesAndDeferredWatermarks(t *testing.T) {
	for name, c := range map[string]struct {
		inputs []string
		second []bool
		// costly is true if calls have a fixed cost, and expired if each step takes the buffer timeout.
		costly, expired bool
		want            string
	}{
		"inputs take turns":               {inputs: []string{"1 3 5", "2 4"}, want: "1,2,3,4 5"},
		"a batch stays whole":             {inputs: []string{"1,2,3 4,5 6"}, want: "1,2,3 4,5,6"},
		"a costly call is filled":         {inputs: []string{"1,2,3 4,5 6"}, costly: true, want: "1,2,3,4 5,6"},
		"no record passes a barrier":      {inputs: []string{"1 | 5", "2 3 | 4"}, want: "1,2,3 | 4,5"},
		"one producer":                    {inputs: []string{"1 2 w2 3 w3 4"}, want: "1,2 w2 3 w3 4"},
		"one active producer":             {inputs: []string{"idle", "1 w1 2 w2 3"}, want: "1 w1 2 w2 3"},
		"one producer for each port":      {inputs: []string{"w9", "1 w1 2"}, second: []bool{false, true}, want: "1 w1 2"},
		"two producers":                   {inputs: []string{"1 w2 3", "2 w2 4"}, want: "1,2,3,4 w2"},
		"a late record stays late":        {inputs: []string{"w9", "6 w5 7 5 8"}, want: "6,7 w5 5,8"},
		"watermarks merge":                {inputs: []string{"w1 w2 | w3 w4", "w1 w2 | w3 w4"}, want: "w2 | w4"},
		"watermarks wait for the timeout": {inputs: []string{"w1 w2", "w1 w2"}, expired: true, want: "w1 w2"},
		"a split does not starve a port": {
			inputs: []string{"1,2,3 4,5,6 7,8,9", "0"}, second: []bool{false, true}, costly: true, want: "1,2,3,4 0 5,6,7,8 9",
		},
	} {
		var inputs []Input
		for _, script := range c.inputs {
			inputs = append(inputs, scripted(script))
		}
		op := &journal{}
		task, _ := tickingTask(inputs, op)
		task.Second = c.second
		// The memory limits a step to 4 records.
		task.pacer = &Pacer{intake: &Intake{Bytes: 16}, records: meter{1e6}, size: recordSize{bytes: 1, skip: 1000}}
		if c.costly {
			task.pacer.callTime = time.Second
		}
		if !c.expired {
			task.flushing.timeout = time.Hour
		}
		for range 20 {
			if _, err := task.pollInputs(time.Unix(1, 0)); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.Join(op.log, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
