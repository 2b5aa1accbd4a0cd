package exchange

import (
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/testutil/batchtest"
)

// newChannel is New for a consumer that does not run.
func newChannel(producer *Producer, intake *stage.Intake, width int, abort <-chan struct{}) *Channel {
	c := New(producer, intake, width, abort)
	newConsumer(stage.NewWaker(), intake, []*Channel{c}, nil)
	return c
}

// data is an element with the memory of a full batch.
func data(n int64) stage.Element { return reserved[int](n, 1024) }

// reserved is an element with memory for some records. It holds none, so the intake does not apply.
func reserved[T any](n int64, records int) stage.Element {
	return stage.Element{Kind: stage.Data, Time: n, Batch: batchtest.Rows(make([]T, 0, records), nil)}
}

func TestRoomCountsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		element stage.Element
		want    int
	}{
		"small batches": {reserved[int](0, 8), Bound * 1024 / 8},
		"large records": {reserved[[1024]byte](0, 8), Bound * 256 / 8},
		"watermarks":    {stage.Element{Kind: stage.Watermark}, Bound},
	} {
		ch := newChannel(&Producer{Waker: stage.NewWaker()}, &stage.Intake{}, 1, nil)
		for ch.HasRoom() {
			ch.Push(c.element)
		}
		if ch.n != c.want {
			t.Errorf("%s: room for %d elements, want %d", name, ch.n, c.want)
		}
	}
}

func batch(n int64, records int) stage.Element {
	return stage.Element{Kind: stage.Data, Time: n, Batch: batchtest.Rows(make([]int, records), nil)}
}

func TestOrderAndRoom(t *testing.T) {
	c := newChannel(&Producer{Waker: stage.NewWaker()}, &stage.Intake{}, 1, nil)
	for i := range int64(Bound) {
		if !c.HasRoom() {
			t.Fatalf("no room after %d of %d elements", i, Bound)
		}
		c.Push(data(i))
	}
	if c.HasRoom() {
		t.Fatal("room beyond the bound")
	}
	for i := range int64(3 * Bound) { // an overdraft, which makes the ring grow
		c.Push(data(Bound + i))
	}
	for i := range int64(4 * Bound) {
		e, ok := c.Poll()
		if !ok || e.Time != i {
			t.Fatalf("element %d: got %v, %v", i, e.Time, ok)
		}
		if c.HasRoom() != (3*Bound < i+1) {
			t.Fatalf("room after taking %d is %v", i+1, c.HasRoom())
		}
	}
	if _, ok := c.Poll(); ok {
		t.Fatal("an empty channel returned an element")
	}
}

func TestWakeUps(t *testing.T) {
	p, q := stage.NewWaker(), stage.NewWaker()
	c := New(&Producer{Waker: p}, &stage.Intake{}, 1, nil)
	newConsumer(q, nil, []*Channel{c}, nil)
	q.PrepareWait()
	c.Push(data(0))
	<-q.C
	for i := range int64(Bound) {
		c.Push(data(i))
	}
	p.PrepareWait()
	if c.HasRoom() {
		t.Fatal("room beyond the bound")
	}
	c.Poll() // Bound are left
	select {
	case <-p.C:
		t.Fatal("the producer was woken without room")
	default:
	}
	c.Poll()
	<-p.C
}

func TestDataBeyondTheOverdraftWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		abort := make(chan struct{})
		c := newChannel(&Producer{Waker: stage.NewWaker()}, &stage.Intake{}, 1, abort)
		for i := range int64(Bound + Overdraft) {
			c.Push(data(i))
		}
		pushed := 0
		go func() {
			c.Push(data(-1))
			pushed++
			for range Bound + Overdraft {
				c.Push(data(-2))
			}
			pushed++
		}()
		synctest.Wait()
		if pushed != 0 {
			t.Fatal("data was pushed beyond the overdraft")
		}
		c.Push(stage.Element{Kind: stage.Watermark}) // control elements do not wait
		for range Overdraft + 2 {                    // Bound - 1 are left
			c.Poll()
		}
		synctest.Wait()
		if pushed != 1 {
			t.Fatalf("%d pushes proceeded; want the first to proceed and the rest to wait again", pushed)
		}
		close(abort)
		synctest.Wait()
		if pushed != 2 {
			t.Fatal("abort did not end the wait")
		}
		c.Push(stage.Element{Kind: stage.CheckpointBarrier})
		for e, ok := c.Poll(); ok; e, ok = c.Poll() {
			if e.Kind == stage.CheckpointBarrier {
				t.Error("a barrier follows dropped data")
			}
		}
	})
}

func TestChannelsShareTheIntakeOfTheirConsumer(t *testing.T) {
	var intake stage.Intake
	producer := stage.NewWaker()
	a := newChannel(&Producer{Waker: producer}, &intake, 1, nil)
	b := newChannel(&Producer{Waker: stage.NewWaker()}, &intake, 1, nil)
	b.Push(batch(0, 100))
	if b.HasRoom() || !a.HasRoom() {
		t.Fatalf("room in the channel that filled the intake: %t; in the empty channel: %t", b.HasRoom(), a.HasRoom())
	}
	a.Push(batch(0, 1))
	producer.PrepareWait()
	if a.HasRoom() {
		t.Fatal("room for a second batch although the intake is full")
	}
	a.Poll()
	<-producer.C
}

func TestAProducerChecksOnlyLoadedChannels(t *testing.T) {
	var intake stage.Intake
	p := &Producer{Waker: stage.NewWaker()}
	a, b := newChannel(p, &intake, 1, nil), newChannel(p, &stage.Intake{}, 1, nil)
	a.Push(batch(0, 1))
	b.Push(stage.Element{Kind: stage.Watermark})
	if !p.HasRoom() || len(p.watched) != 1 {
		t.Fatalf("room is %t, after a check of %d channels", p.HasRoom(), len(p.watched))
	}
	newChannel(&Producer{}, &intake, 1, nil).Push(batch(0, 100))
	p.Waker.PrepareWait()
	if p.HasRoom() {
		t.Fatal("room although another producer has filled the intake")
	}
	a.Poll()
	<-p.Waker.C
	if !p.HasRoom() || len(p.watched) != 0 {
		t.Fatalf("without records, room is %t, after a check of %d channels", p.HasRoom(), len(p.watched))
	}
	for range Bound {
		a.Push(stage.Element{Kind: stage.Watermark})
	}
	if p.HasRoom() {
		t.Fatal("room in a channel that is full of watermarks")
	}
}

func TestSmallBatchesDoNotUseUpTheOverdraft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // A Push that waits is a deadlock.
		c := newChannel(&Producer{Waker: stage.NewWaker()}, &stage.Intake{}, 1, nil)
		for i := range int64(1000) {
			c.Push(batch(i, 1))
		}
		if c.HasRoom() {
			t.Error("room in an overdraft")
		}
	})
}

func TestAWideEdgeQueuesFewerBatches(t *testing.T) {
	producer := stage.NewWaker()
	c := newChannel(&Producer{Waker: producer}, &stage.Intake{}, 64, nil)
	full := reserved[int](0, c.BatchCapacity(1024))
	c.Push(full)
	c.Push(stage.Element{Kind: stage.Watermark})
	if !c.HasRoom() {
		t.Fatal("a watermark takes the place of a batch")
	}
	c.Push(full)
	producer.PrepareWait()
	if c.HasRoom() {
		t.Fatal("room for a third batch")
	}
	c.Poll()
	<-producer.C
	if !c.HasRoom() {
		t.Fatal("no room after a batch was taken")
	}
}

func TestOverdraftEndsAtTheConsumersMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChannel(&Producer{Waker: stage.NewWaker()}, &stage.Intake{Bytes: 1 << 10}, 1, t.Context().Done())
		go func() {
			for i := range int64(4 * Bound) {
				c.Push(batch(i, 100))
			}
		}()
		for i := range int64(4 * Bound) {
			synctest.Wait()
			queued := c.length.Load()
			if e, ok := c.Poll(); !ok || e.Time != i || queued > Bound {
				t.Fatalf("element %d is %d, %t, of %d queued elements", i, e.Time, ok, queued)
			}
		}
	})
}
