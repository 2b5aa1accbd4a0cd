package remote

import (
	"context"
	"sync"
	"time"
)

// grantRouter regroups the grants of all consumers into one command for each producer. It is safe for
// concurrent use.
type grantRouter struct {
	added chan struct{}

	mu      sync.Mutex
	pending []grant
}

func newGrantRouter() *grantRouter { return &grantRouter{added: make(chan struct{}, 1)} }

func (r *grantRouter) add(grants []grant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = append(r.pending, grants...)
	notify(r.added)
}

func (r *grantRouter) take() (grants []grant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	grants, r.pending = r.pending, nil
	return grants
}

// producers returns the tasks at which the edges begin, by edge and subtask.
func (m *masterAttempt) producers() (tasks [][]*taskLink) {
	for _, e := range m.master.Plan().Edges() {
		own := make([]*taskLink, e.From.Parallelism)
		for i := range own {
			own[i] = m.taskOf(e.From, i)
		}
		tasks = append(tasks, own)
	}
	return tasks
}

// run forwards the grants until ctx ends.
func (r *grantRouter) run(ctx context.Context, interval time.Duration, producers [][]*taskLink) {
	onSignal(ctx, r.added, interval, func() {
		commands := map[*taskLink][]grant{}
		for _, g := range r.take() {
			l := producers[g.Edge][g.From]
			commands[l] = append(commands[l], g)
		}
		for l, grants := range commands {
			l.out.send(command{Grants: grants})
		}
	})
}
