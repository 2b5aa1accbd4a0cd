package remote

import (
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// inlet is what the inputs of the subtasks of a hostTask share. It is safe for concurrent use.
type inlet struct {
	out *frame.Writer
	// active is signaled when records have arrived, or inputs.changed has been set.
	active chan struct{}
	// least is the credit that is worth a frame. The host has more than that besides the window.
	least int64

	mu     sync.Mutex
	window frame.Window
	owed   int64
}

// returnCredit notes that a subtask has taken an element of size bytes.
func (in *inlet) returnCredit(size int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.owed += in.window.Consumed(size, time.Now())
	if in.owed > in.least {
		in.out.Send(frame.Credit, frame.Body{}.Int(in.owed))
		in.owed = 0
	}
}

// inputs decodes the elements for a subtask and sorts them into one queue per channel. The codecs
// and the barriers belong to the goroutine that reads the socket.
type inputs struct {
	subtask *subtask
	task    *worker.Subtask
	edges   map[uint32]inputEdge
	// channels is the number of queues. It is 0 for a source.
	channels int
	barriers barrierArrivals

	inlet  *inlet
	intake *stage.Intake
	// accounts has an entry for each queue. changed is true if an account has changed since the last grants.
	accounts []*account
	changed  atomic.Bool
	// waiting counts the batches that have arrived and are not consumed.
	waiting atomic.Int64

	// processing lists the batches of the task's current step, and belongs to its goroutine.
	processing []takenBatch
}

type takenBatch struct {
	account        *account
	records, bytes int
}

type inputEdge struct {
	codec stage.BatchCodec
	// queues is indexed by producer. It has nil for a producer without a channel to this subtask.
	queues []*queue
}

func newInputs(s *subtask, c *worker.SubtaskConfig) *inputs {
	in := &inputs{
		subtask: s, edges: map[uint32]inputEdge{}, barriers: newBarrierArrivals(),
		inlet: &s.host.inlet, intake: c.Intake,
	}
	c.Intake.StepEnded = in.stepEnded
	return in
}

// stepEnded counts the records of a step as consumed. Grants that counted them earlier would not know their cost.
func (in *inputs) stepEnded() {
	if len(in.processing) == 0 {
		return
	}
	for _, b := range in.processing {
		b.account.bytes.total.Add(int64(b.bytes))
		b.account.consumed.total.Add(int64(b.records))
	}
	in.waiting.Add(-int64(len(in.processing)))
	in.processing = in.processing[:0]
	in.accountChanged()
}

// add creates the queues of an edge and adds them to c.
func (in *inputs) add(index int, e graph.CrossEdge, c *worker.SubtaskConfig) error {
	codec, err := stage.NewBatchCodec(in.subtask.host.workers.job.Graph, e)
	if err != nil {
		return err
	}
	queues := make([]*queue, e.From.Parallelism)
	for from := range queues {
		if e.Partition != graph.Forward || from == c.ID.Subtask {
			queues[from] = &queue{inputs: in, account: account{granted: firstGrant(index, e, from, c.ID.Subtask, in.subtask.tables)}}
			in.accounts = append(in.accounts, &queues[from].account)
			in.intake.AddQueue()
			c.Inputs, c.Second = append(c.Inputs, queues[from]), append(c.Second, e.Edge.Second)
			c.Producers = append(c.Producers, inputtime.Producer{Edge: e.Port, Subtask: from})
			in.channels++
		}
	}
	in.edges[uint32(index)] = inputEdge{codec, queues}
	return nil
}

// accountChanged asks for new grants.
func (in *inputs) accountChanged() {
	in.changed.Store(true)
	notify(in.inlet.active)
}

// receive takes an element that has used size bytes of credit.
func (in *inputs) receive(h frame.Header, payload []byte, size int) (err error) {
	edge := in.edges[h.Edge]
	if int64(h.To) != in.subtask.host.at.subtask || int(h.From) >= len(edge.queues) || edge.queues[h.From] == nil {
		return fmt.Errorf("%w: the subtask has no channel from %d to %d on edge %d", frame.ErrMalformed, h.From, h.To, h.Edge)
	}
	q := edge.queues[h.From]
	in.overtaken(q.lastBarrier)
	in.subtask.host.overtaken(q.carrier)
	q.carrier = 0
	e := stage.Element{Kind: stage.Kind(h.Kind)}
	switch e.Kind {
	case stage.Data:
		return q.pushBatches(edge.codec, payload, size)
	case stage.Watermark, stage.ReadUntil, stage.BacklogEnd:
		f := frame.Parse(payload)
		e.Time, err = f.Int(), f.Err()
	case stage.CheckpointBarrier:
		var b barrier
		if err = json.Unmarshal(payload, &b); err == nil {
			q.lastBarrier, q.carrier = b.ID, b.Carrier
			e.Barrier, err = in.arrived(&b)
		}
	case stage.Splits:
		e.Splits, err = parseSplits(payload)
	case stage.Notices:
		e.Notices, err = parseNotices(payload)
	case stage.Idle, stage.Active, stage.End, stage.Loaded, stage.Drained, stage.Withdrawn, stage.Unpaused:
	default:
		err = frame.ErrMalformed
	}
	if err != nil {
		return fmt.Errorf("input of stage %q: %w", in.subtask.stage.ID, err)
	}
	q.push(queued{e, size})
	q.signal.Element()
	return nil
}

// queued is an element with the credit that it has used.
type queued struct {
	stage.Element
	size int
}

// queue holds the elements of one channel. It implements stage.Input. Credit bounds all queues together.
type queue struct {
	inputs  *inputs
	account account
	signal  stage.Signal
	// lastBarrier is the ID of the channel's newest barrier, and carrier its carrier until an element follows.
	// They belong to the reader of the socket.
	lastBarrier, carrier int64
	// taken holds the elements from next on, which the task has moved out of pushed.
	taken []queued
	next  int

	filled atomic.Bool
	mu     sync.Mutex
	pushed []queued
}

func (q *queue) push(e queued) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pushed = append(q.pushed, e)
	q.filled.Store(true)
}

// pushBatches queues the watermarks and batches of a Data element that has used size bytes of credit.
func (q *queue) pushBatches(codec stage.BatchCodec, payload []byte, size int) error {
	for f := frame.Parse(payload); size > 0; size = len(f.Rest()) {
		watermark := f.Int()
		batch, err := codec.Decode(f.Bytes())
		if err != nil {
			return fmt.Errorf("input of stage %q: %w", q.inputs.subtask.stage.ID, err)
		}
		if watermark != noWatermark {
			q.push(queued{Element: stage.Element{Kind: stage.Watermark, Time: watermark}})
		}
		q.inputs.waiting.Add(1)
		q.push(queued{stage.Element{Kind: stage.Data, Batch: batch}, size - len(f.Rest())})
	}
	q.signal.Element()
	notify(q.inputs.inlet.active)
	return nil
}

// Attach implements stage.Input.
func (q *queue) Attach(s stage.Signal) { q.signal = s }

// Rejoin implements stage.RejoinInput. The next grant carries the value.
func (q *queue) Rejoin(idles int64) {
	q.account.rejoined.Store(idles)
	q.inputs.accountChanged()
}

func (q *queue) Poll() (stage.Element, bool) {
	in := q.inputs
	if q.next == len(q.taken) {
		if !q.filled.Load() {
			return stage.Element{}, false
		}
		q.mu.Lock()
		q.taken, q.pushed, q.next = q.pushed, q.taken[:0], 0
		q.filled.Store(false)
		q.mu.Unlock()
	}
	e := q.taken[q.next]
	q.taken[q.next] = queued{}
	q.next++
	if e.Kind == stage.Data {
		in.processing = append(in.processing, takenBatch{&q.account, e.Batch.Len(), e.size})
	}
	in.inlet.returnCredit(e.size)
	return e.Element, true
}
