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

// PostTrigger injects a barrier into a source's task.
func (t *Task) PostTrigger(b *Barrier) { t.mail.post(message{trigger: b}) }

// PostExpect announces to a task with inputs that the barrier with this id is on its way.
func (t *Task) PostExpect(id int64) { t.mail.post(message{expect: id}) }

// PostDrain ends the input of a source's task.
func (t *Task) PostDrain() { t.mail.post(message{drain: true}) }

// PostComplete notifies the operators that a checkpoint is complete.
func (t *Task) PostComplete(id int64) { t.mail.post(message{complete: id}) }

// PostAborted notifies the operators that a checkpoint was aborted, and ends its alignment.
func (t *Task) PostAborted(id int64) { t.mail.post(message{aborted: id}) }

// PostCommitted passes on Operator.Committed.
func (t *Task) PostCommitted(id int64) { t.mail.post(message{committed: id}) }

// PostEvent delivers a message of the enumerator to a source's task.
func (t *Task) PostEvent(e SourceEvent) { t.mail.post(message{event: &e}) }

// PostCall makes the task call a function between two steps. An error fails the task. Any goroutine may call PostCall.
func (t *Task) PostCall(call func() error) { t.mail.post(message{call: call}) }

// take removes and returns all messages.
func (m *mailbox) take() []message {
	// The task asks before each step, so the usual case takes no lock.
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
