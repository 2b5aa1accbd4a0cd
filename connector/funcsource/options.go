package funcsource

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
)

// Option is an option of [New] and [Receive]. An invalid option ends the job at its start.
type Option func(*config)

type config struct {
	maxPending int
	// concurrentAcks is 0 if the option is absent.
	concurrentAcks int
	err            error
}

func newConfig(opts []Option) config {
	c := config{maxPending: 10_000}
	for _, o := range opts {
		o(&c)
	}
	return c
}

// require records a fatal error unless ok is true.
func (c *config) require(ok bool, format string, args ...any) {
	if !ok {
		c.err = errors.Join(c.err, connector.Fatal(fmt.Errorf(format, args...)))
	}
}

// MaxPending sets how many records the source may have accepted and not yet acknowledged. Further calls of Send
// or [Emit] wait in turn, and a larger batch waits until it is alone. The default is 10,000. The limit bounds the
// source's memory, and also its rate, to n records per checkpoint.
func MaxPending(n int) Option {
	return func(c *config) {
		c.maxPending = n
		c.require(n >= 1, "funcsource.MaxPending is %d and must be at least 1", n)
	}
}

// ConcurrentAcks sets how many acknowledgments of [Receive] may run at once. The default is 1, which calls them in
// the order of the records. Raise it if each acknowledgment waits for a remote server.
func ConcurrentAcks(n int) Option {
	return func(c *config) {
		c.concurrentAcks = n
		c.require(n >= 1, "funcsource.ConcurrentAcks is %d and must be at least 1", n)
	}
}
