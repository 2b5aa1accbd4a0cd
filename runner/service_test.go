package runner

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestServiceRunsOnlyBesideTheJob(t *testing.T) {
	for command, want := range map[string]string{"run": "started, job ended, returned", "graph": ""} {
		var events []string
		started := make(chan struct{})
		maker, _ := fake(func(context.Context, *fakeEngine) error {
			<-started
			events = append(events, "job ended")
			return nil
		})
		h := newHarness(buildPipe, maker, WithService(func(context.Context) error { return nil }), WithService(func(ctx context.Context) error {
			events = append(events, "started")
			close(started)
			<-ctx.Done()
			events = append(events, "returned")
			return errors.New("the server is closed")
		}))
		if code := h.run([]string{command}); code != exitDone || strings.Join(events, ", ") != want {
			t.Errorf("%s: exit code %d after %q, want %q\n%s", command, code, events, want, &h.err)
		}
	}
}

func TestFailedServiceStopsTheJob(t *testing.T) {
	for want, serve := range map[string]func(context.Context) error{
		"the service beside the job: address in use": func(context.Context) error { return errors.New("address in use") },
		"the service beside the job: panic: no map":  func(context.Context) error { panic("no map") },
	} {
		maker, _ := fake(func(_ context.Context, e *fakeEngine) error {
			<-e.suspended
			return nil
		})
		h := newHarness(buildPipe, maker, WithService(serve))
		if code := h.run([]string{"run"}); code != exitFailed || !strings.Contains(h.err.String(), want) {
			t.Errorf("exit code %d, want %d and %q:\n%s", code, exitFailed, want, &h.err)
		}
	}
}
