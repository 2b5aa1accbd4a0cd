package remote

import (
	"maps"

	"github.com/weirstream/weir/internal/engine/stage"
)

// barrierArrivals tracks the barriers at the entrance of a subtask, ahead of its queues. The task
// does the alignment. These records only ensure that neither the task nor the host waits for a
// barrier that cannot complete.
type barrierArrivals struct {
	// recent holds the barriers from the newest one that has arrived on all channels.
	recent map[int64]*arrival
	// whole is the ID of that barrier.
	whole int64
	// completed is the newest checkpoint of whose completion the task has been notified.
	completed int64
}

type arrival struct {
	carrier int64
	// channels counts the channels that have delivered the barrier.
	channels int
	// aborted is true once the task has been told to drop the barrier.
	aborted bool
}

func newBarrierArrivals() barrierArrivals { return barrierArrivals{recent: map[int64]*arrival{}} }

func (b *barrierArrivals) of(id int64) *arrival {
	if b.recent[id] == nil {
		b.recent[id] = &arrival{}
	}
	return b.recent[id]
}

// trigger injects a barrier into a source.
func (in *inputs) trigger(encoded *barrier) error {
	b, err := in.arrived(encoded)
	if err == nil {
		in.task.PostTrigger(b)
	}
	return err
}

// arrived records that a barrier has arrived on one channel, or from the master.
func (in *inputs) arrived(encoded *barrier) (*stage.Barrier, error) {
	in.complete(encoded.Completed)
	b := &in.barriers
	a := b.of(encoded.ID)
	a.carrier = encoded.Carrier
	a.channels++
	if a.channels >= in.channels {
		b.whole = encoded.ID
		// Each channel delivers barriers in order, so no older barrier will arrive.
		maps.DeleteFunc(b.recent, func(id int64, _ *arrival) bool { return id < b.whole })
	}
	return in.subtask.host.resolve(encoded)
}

// complete notifies the task of a completed checkpoint, unless it knows of a later one.
func (in *inputs) complete(id int64) {
	if id > in.barriers.completed {
		in.barriers.completed = id
		in.task.PostComplete(id)
	}
}

// abort tells the task to drop a barrier, and the host not to wait for that barrier.
func (in *inputs) abort(id int64) {
	if id < in.barriers.whole {
		in.task.PostAborted(id)
		return
	}
	if a := in.barriers.of(id); !a.aborted {
		a.aborted = true
		in.task.PostAborted(id)
		in.subtask.host.outlet.abandon(a.carrier)
	}
}

// overtaken is called for each element with the last barrier of its channel. If that barrier is
// incomplete, its carrier has failed to block the channel.
func (in *inputs) overtaken(id int64) {
	if id > in.barriers.whole {
		if a := in.barriers.recent[id]; a.carrier != 0 {
			in.decline(id, a)
		}
	}
}

// aligned handles frame.Aligned. The host waits for Passed only if the barrier of the carrier will pass.
func (in *inputs) aligned(carrier int64) {
	if in.channels == 0 {
		return // The master has sent the barrier of every carrier to the sources, and they drop none.
	}
	for id, a := range in.barriers.recent {
		if a.carrier != carrier {
			continue
		}
		if id == in.barriers.whole && !a.aborted {
			return
		}
		in.decline(id, a)
	}
	in.subtask.host.outlet.abandon(carrier)
}

func (in *inputs) decline(id int64, a *arrival) {
	if !a.aborted {
		in.abort(id)
		in.subtask.report(report{Dropped: id})
	}
}
