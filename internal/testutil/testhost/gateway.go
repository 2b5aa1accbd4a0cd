package testhost

import "github.com/weirstream/weir/internal/host/remote/frame"

// gateway is the relay's way to a subtask. The relay calls the methods in this file.
type gateway struct {
	// events carries control messages, and notices the notices of aborts, which can overtake them.
	events, notices *line
	// closed has a channel for each carrier that holds back later events. Closing it releases them.
	closed map[int64]chan struct{}
}

func (s *subtask) deliver(control []byte) {
	s.events.post(func() { s.post(func() { s.send(frame.Control, control) }) })
}

// closeGateway holds back later events until openGateway. The relay runs flushed when the earlier
// events are in the subtask's mailbox.
func (s *subtask) closeGateway(carrier int64, flushed func()) {
	opened := make(chan struct{})
	s.closed[carrier] = opened
	s.events.post(func() {
		s.attempt.relay.post(flushed)
		select {
		case <-opened:
		case <-s.attempt.ctx.Done():
		}
	})
}

func (s *subtask) openGateway(carrier int64) {
	if opened, ok := s.closed[carrier]; ok {
		delete(s.closed, carrier)
		close(opened)
	}
}

func (s *subtask) notifyAborted(carrier int64) {
	s.notices.post(func() {
		s.post(func() { s.aborted[carrier], s.abandoned[carrier] = true, true })
	})
}
