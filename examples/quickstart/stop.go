package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/internal/control/rest"
)

// requestStop stops the job with a savepoint in dir, as "weir stop" does. It uses the job's REST API, because
// Windows cannot send SIGTERM to a process.
func (c *child) requestStop(ctx context.Context, dir string) error {
	entry, err := c.discover()
	if err != nil {
		return err
	}
	client, err := entry.Client(rest.Credentials{Token: rest.TokenFromEnvironment(os.Environ())})
	if err != nil {
		return err
	}
	trigger, err := client.Stop(ctx, entry.ID, rest.StopRequest{TargetDirectory: dir})
	if err != nil {
		return err
	}
	result, err := client.Wait(ctx, entry.ID, rest.KindSavepoint, trigger)
	if err != nil {
		return err
	}
	if result.FailureCause != nil {
		return errors.New(firstLine(result.FailureCause.StackTrace))
	}
	return nil
}

// discover returns the entry in which the running process has announced its address. Only the job's processes
// use the work directory, and the entry of a killed process is older.
func (c *child) discover() (discovery.Entry, error) {
	entries, err := discovery.List(discovery.Dirs(c.work)[:1])
	if err != nil {
		return discovery.Entry{}, err
	}
	if len(entries) == 0 {
		return discovery.Entry{}, fmt.Errorf("the job has not announced its address; last lines of its log:\n%s", tail(c.logFile))
	}
	return entries[len(entries)-1], nil
}
