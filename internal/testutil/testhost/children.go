package testhost

import (
	"cmp"
	"context"
	"net"
	"path/filepath"

	"github.com/weirstream/weir/internal/host/remote"
)

// Master is the slot of the master.
const Master = -1

// Launch runs the child of a slot until ctx ends. The child listens on the Unix socket "socket" in dir,
// which is empty and private. Slot i runs subtask i of each stage.
type Launch func(ctx context.Context, slot int, dir string) error

// Goroutines returns a Launch whose children run in this process. Each child calls job.
func Goroutines(job func(slot int) remote.Job) Launch {
	return func(ctx context.Context, slot int, dir string) error {
		l, err := net.Listen("unix", socketIn(dir))
		if err != nil {
			return err
		}
		if slot != Master {
			return remote.ServeWorkers(ctx, l, job(slot), 0)
		}
		defer l.Close()
		defer context.AfterFunc(ctx, func() { l.Close() })()
		conn, err := l.Accept()
		if err == nil {
			_ = remote.ServeMaster(ctx, conn, job(slot)) // The master sends its error to the host.
			<-ctx.Done()
		}
		return err
	}
}

func socketIn(dir string) string { return filepath.Join(dir, "socket") }

// PlanOf returns the plan of a job at its Parallelism, or the error of its Check.
func PlanOf(job remote.Job) (Plan, error) {
	checked, err := job.Check()
	if err != nil {
		return Plan{}, err
	}
	p := Plan{Fingerprint: job.Fingerprint(checked)}
	for _, v := range checked.Vertices {
		p.Parallelism = append(p.Parallelism, cmp.Or(v.Parallelism, job.Parallelism, 1))
	}
	for _, l := range checked.Links {
		p.Edges = append(p.Edges, Edge(l))
	}
	return p, nil
}
