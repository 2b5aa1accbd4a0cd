package remote

import (
	"context"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/engine/graph"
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

// run forwards the grants until ctx ends. links is indexed by stage and subtask.
func (r *grantRouter) run(ctx context.Context, plan *graph.Plan, links [][]*link) {
	var producers [][]*link
	for _, e := range Edges(plan) {
		producers = append(producers, links[slices.Index(plan.Stages, e.From)])
	}
	onSignal(ctx, r.added, grantInterval(plan), func() {
		commands := map[*link][]grant{}
		for _, g := range r.take() {
			l := producers[g.Edge][g.From]
			commands[l] = append(commands[l], g)
		}
		for l, grants := range commands {
			l.out.send(command{Grants: grants})
		}
	})
}
