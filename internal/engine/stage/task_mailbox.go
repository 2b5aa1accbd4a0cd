package stage

import (
	"sync"
	"sync/atomic"
)

// message is a control message from the host to a task. Exactly one field is set.
type message struct {
	call      func() error
	trigger   *Barrier
	expect    int64
	complete  int64
	aborted   int64
	committed int64
	event     *SourceEvent
	drain     bool
	read      func()
}

// mailbox is a queue of control messages. Any goroutine may post; only the task takes.
type mailbox struct {
	full  atomic.Bool
	waker *Waker

	mu       sync.Mutex
	messages []message
}

func (m *mailbox) post(l message) {
	m.mu.Lock()
	m.messages = append(m.messages, l)
	m.full.Store(true)
	m.mu.Unlock()
	m.waker.Wake()
}

// PostCall makes the task call a function between two steps. An error fails the task. Any goroutine may call PostCall.
func (t *Task) PostCall(call func() error) { t.mail.post(message{call: call}) }

// take removes and returns all messages.
func (m *mailbox) take() []message {
	if !m.full.Load() {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	ls := m.messages
	m.messages = nil
	m.full.Store(false)
	return ls
}
