package coord

import "sync"

// serialQueue runs functions in order on a goroutine that exists only while the queue is not empty.
// do and wait must be called from a single goroutine.
type serialQueue struct {
	wg sync.WaitGroup

	mu      sync.Mutex
	queue   []func()
	running bool
}

func (w *serialQueue) do(job func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.queue = append(w.queue, job)
	if !w.running {
		w.running = true
		w.wg.Go(w.run)
	}
}

func (w *serialQueue) run() {
	for job := w.next(); job != nil; job = w.next() {
		job()
	}
}

func (w *serialQueue) next() func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		w.running = false
		return nil
	}
	job := w.queue[0]
	w.queue = w.queue[1:]
	return job
}

// wait returns when all jobs are done.
func (w *serialQueue) wait() { w.wg.Wait() }
