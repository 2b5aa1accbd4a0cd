package jobcontext

import "context"

// Tail has the methods of connector.Tail, which states their contract. That package imports this one.
type Tail interface {
	End(ctx context.Context) (end any, err error)
	Reached(end any) bool
	Settled() bool
}
