package logical

import (
	"context"

	"github.com/weirstream/weir/connector/postgres/internal/client"
)

func (c *Conn) errPooler() error {
	return client.Fatalf("%s is a connection pooler, and the source needs sessions of its own; connect it directly to the server", c.Address)
}

// verifyOwnSession tells a pooler from a proxy such as Neon's. Both announce a process id of their own, but
// only a pooler passes the process of an idle connection to another client, or changes the process.
// It runs before any setting, which the other clients of a pool would inherit.
func (c *Conn) verifyOwnSession(ctx context.Context) error {
	other, err := c.source.Dial(ctx, nil)
	if err != nil {
		return err
	}
	defer other.CloseAndWait()
	shared := other.Process == c.Process
	for range 2 { // A pool may use its processes in turn.
		var process uint32
		if err := c.QueryRow(ctx, `SELECT pg_backend_pid()`).Scan(&process); err != nil {
			return err
		}
		shared = shared || process != c.Process
	}
	if shared {
		return c.errPooler()
	}
	return nil
}
