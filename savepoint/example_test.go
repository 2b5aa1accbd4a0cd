package savepoint_test

import (
	"context"
	"fmt"
	"os"

	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/state"
)

// This program writes the initial state of a job, and reads it back.
func ExampleBootstrap() {
	// Use the constructor of the job's function, or one that declares the same state.
	declare := func(r *state.Registry) state.Value[int64] { return state.ValueIn[int64](r, "balance") }
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	ctx, w := context.Background(), savepoint.New("accounts", 0)
	err = savepoint.Bootstrap(w, "ledger", declare, func(accounts *savepoint.Keys[string], balance state.Value[int64]) error {
		accounts.Select("ann")
		return balance.Set(250)
	})
	if err == nil {
		err = w.Write(ctx, dir)
	}
	if err != nil {
		fmt.Println(err)
		return
	}
	s, err := savepoint.Open(ctx, dir)
	if err != nil {
		fmt.Println(err)
		return
	}
	err = savepoint.Each(ctx, s, "ledger", declare, func(account string, balance state.Value[int64]) error {
		cents, err := balance.Get()
		fmt.Println(account, cents)
		return err
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: ann 250
}
