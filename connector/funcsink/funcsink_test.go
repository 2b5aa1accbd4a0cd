package funcsink

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
)

var errDown = errors.New("the service is down")

// service is a destination that ignores a request whose idempotency key it has seen.
type service struct {
	// fail decides the result of a call before the service stores anything. It may be nil.
	fail func(ctx context.Context, call int, batch []int) error

	mu      sync.Mutex
	batches [][]int
	keys    []string
	stored  map[string][]int
}

func (s *service) write(ctx context.Context, batch []int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := IdempotencyKey(ctx)
	s.batches, s.keys = append(s.batches, slices.Clone(batch)), append(s.keys, key)
	if s.fail != nil {
		if err := s.fail(ctx, len(s.batches), batch); err != nil {
			return err
		}
	}
	if earlier, ok := s.stored[key]; ok && !slices.Equal(earlier, batch) {
		return connector.Fatal(fmt.Errorf("the key %s has the batches %v and %v", key, earlier, batch))
	}
	if s.stored == nil {
		s.stored = map[string][]int{}
	}
	s.stored[key] = batch // The function may keep its batch.
	return nil
}

func (s *service) read() (numbers []int, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, batch := range s.stored {
		numbers = append(numbers, batch...)
	}
	slices.Sort(numbers)
	return numbers, nil
}

func want[V any](t *testing.T, what string, got, want V) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func wantError(t *testing.T, err error, fatal bool, text string) {
	t.Helper()
	if err == nil || errors.Is(err, connector.ErrFatal) != fatal || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want %q with fatal = %v", err, text, fatal)
	}
}

// preCommit writes records, each with 1000 times its value as its event time, and takes checkpoint 1.
func preCommit[C any](c *connectortest.Context, sink connector.Sink[int, C], records ...int) ([]C, error) {
	w, err := sink.NewWriter(c)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	for part := range slices.Chunk(records, 3) {
		times := make([]int64, len(part))
		for i, n := range part {
			times[i] = int64(n) * 1000
		}
		if err := w.Write(part, times); err != nil {
			return nil, err
		}
	}
	if err := w.Flush(c.Context()); err != nil {
		return nil, err
	}
	return w.PreCommit(1)
}

func commit[T, C any](c *connectortest.Context, sink connector.Sink[T, C], committables []C) error {
	committer, err := sink.NewCommitter(c)
	if err != nil || committer == nil {
		return err
	}
	defer committer.Close()
	return committer.Commit(c.Context(), committables)
}

// deliverFunc writes records to a service and commits them.
type deliverFunc func(c *connectortest.Context, s *service, opts []Option, records ...int) error

// bothSinks runs a test in virtual time on New and on WriteAhead.
func bothSinks(t *testing.T, test func(t *testing.T, deliver deliverFunc)) {
	key := func(n int) string { return "n" + strconv.Itoa(n) }
	for name, deliver := range map[string]deliverFunc{
		"New": func(c *connectortest.Context, s *service, opts []Option, records ...int) error {
			_, err := preCommit(c, New(s.write, opts...).WithKey(key), records...)
			return err
		},
		"WriteAhead": func(c *connectortest.Context, s *service, opts []Option, records ...int) error {
			sink := WriteAhead(codec.Int(), s.write, opts...).WithKey(key)
			committables, err := preCommit(c, sink, records...)
			if err != nil {
				return err
			}
			return commit(c, sink, committables)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, deliver) }) })
	}
}

func TestBatchesHaveTheirSizeAndTheirOwnKey(t *testing.T) {
	uuid := regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s := &service{}
		want(t, "error", deliver(&connectortest.Context{}, s, []Option{BatchSize(2)}, 1, 2, 1, 2, 5), nil)
		want(t, "batches", s.batches, [][]int{{1, 2}, {1, 2}, {5}})
		kept, _ := s.read()
		want(t, "kept records", kept, []int{1, 1, 2, 2, 5})
		for _, key := range s.keys {
			if !uuid.MatchString(key) {
				t.Errorf("the key %q is not a UUID", key)
			}
		}

		s = &service{}
		want(t, "error", deliver(&connectortest.Context{}, s, nil), nil)
		want(t, "batches without records", s.batches, nil)
		want(t, "error", deliver(&connectortest.Context{}, s, nil, make([]int, 501)...), nil)
		want(t, "default batches", s.batches, [][]int{make([]int, 500), {0}})
	})
	want(t, "key outside a call", IdempotencyKey(t.Context()), "")
}

func TestRetryRepeatsTheBatchAndItsKey(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		start := time.Now()
		var calls []time.Duration
		s := &service{fail: func(_ context.Context, call int, batch []int) error {
			calls = append(calls, time.Since(start))
			if call == 4 {
				return nil
			}
			clear(batch) // The function may change its batch.
			return errDown
		}}
		want(t, "error", deliver(&connectortest.Context{}, s, []Option{Retries(3), Backoff(time.Second, 3*time.Second)}, 1, 2), nil)
		want(t, "batches", s.batches, slices.Repeat([][]int{{1, 2}}, 4))
		want(t, "distinct keys", len(slices.Compact(s.keys)), 1)
		for i, least := range []time.Duration{0, time.Second, 3 * time.Second, 6 * time.Second} {
			if calls[i] < least || calls[i] > least+least/5 {
				t.Errorf("call %d is at %v, want %v plus at most a fifth", i, calls[i], least)
			}
		}
	})
}

func TestAttemptFailsWhenTheRetriesAreUsedUp(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s := &service{fail: func(context.Context, int, []int) error { return errDown }}
		err := deliver(&connectortest.Context{}, s, nil, 1)
		wantError(t, err, false, "the service is down; the function has failed 11 times")
		want(t, "wraps the cause", errors.Is(err, errDown), true)
		want(t, "wraps a cancellation", errors.Is(err, context.Canceled), false)
		want(t, "calls", len(s.batches), 11)
	})
}

func TestFatalErrorIsNotRetried(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s := &service{fail: func(context.Context, int, []int) error { return connector.Fatal(errDown) }}
		wantError(t, deliver(&connectortest.Context{}, s, nil, 1), true, "the service is down")
		want(t, "calls", len(s.batches), 1)
	})
}

func TestTimeoutEndsEachCall(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s := &service{fail: func(ctx context.Context, _ int, _ []int) error {
			<-ctx.Done()
			return ctx.Err()
		}}
		wantError(t, deliver(&connectortest.Context{}, s, []Option{Timeout(time.Minute), Retries(1)}, 1), false, "funcsink.Timeout of 1m0s")
		want(t, "calls", len(s.batches), 2)
	})
}

func TestEndOfTheAttemptNeitherRetriesNorRejects(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		ctx, cancel := context.WithCancel(t.Context())
		s := &service{fail: func(context.Context, int, []int) error {
			cancel()
			return Reject(0, errDown)
		}}
		err := deliver(&connectortest.Context{Ctx: ctx}, s, nil, 1)
		wantError(t, err, false, "context canceled")
		want(t, "calls", len(s.batches), 1)
	})
}

// rejectMultiples rejects the multiples of 3, and in their absence the multiples of 4.
func rejectMultiples(_ context.Context, _ int, batch []int) error {
	for _, factor := range []int{3, 4} {
		var errs []error
		for i, n := range slices.Backward(batch) {
			if n%factor == 0 {
				errs = append(errs, Reject(i, fmt.Errorf("a multiple of %d", factor)), Reject(i, nil))
			}
		}
		if errs != nil {
			return fmt.Errorf("insert: %w", errors.Join(errs...))
		}
	}
	return nil
}

func TestRejectedRecordEndsTheJob(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s := &service{fail: rejectMultiples}
		err := deliver(&connectortest.Context{}, s, nil, 1, 3, 6)
		wantError(t, err, true, "a multiple of 3; correct the cause, or set funcsink.DeadLetter")
		e, ok := errors.AsType[*connector.RecordError](err)
		if !ok || e.Key != "n3" || e.EventTime != 3000 || e.Record != 3 {
			t.Errorf("the error %v does not identify record 3", err)
		}
		want(t, "calls", len(s.batches), 1)
	})
}

// deadLetters returns an option that appends a description of each dead letter to list.
func deadLetters(list *[]string) Option {
	return DeadLetter(func(_ context.Context, e *connector.RecordError) error {
		*list = append(*list, fmt.Sprintf("%s@%d: %v", e.Key, e.EventTime, e.Err))
		return nil
	})
}

func TestDeadLettersLeaveTheRestAsANewBatch(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s, c := &service{fail: rejectMultiples}, &connectortest.Context{}
		var dead []string
		want(t, "error", deliver(c, s, []Option{BatchSize(6), Retries(0), deadLetters(&dead)}, 1, 2, 3, 4, 5, 6, 9), nil)
		want(t, "batches", s.batches, [][]int{{1, 2, 3, 4, 5, 6}, {1, 2, 4, 5}, {1, 2, 5}, {9}})
		want(t, "distinct keys", len(slices.Compact(slices.Sorted(slices.Values(s.keys)))), 4)
		want(t, "dead letters", dead, []string{"n3@3000: a multiple of 3", "n6@6000: a multiple of 3", "n4@4000: a multiple of 4", "n9@9000: a multiple of 3"})
		want(t, "dead-letter counter", c.Counter(connector.DeadLetteredCounter), 4)
		want(t, "skip counter", c.Counter(connector.SkippedCounter), 4)
	})
}

func TestFailureOfTheDeadLetterFunctionFailsTheAttempt(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		s := &service{fail: rejectMultiples}
		down := DeadLetter(func(context.Context, *connector.RecordError) error { return errDown })
		wantError(t, deliver(&connectortest.Context{}, s, []Option{down}, 1, 3), false, "dead-letter function: the service is down")
		want(t, "calls", len(s.batches), 1)
	})
}

func TestRejectionOutsideTheBatchIsFatal(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		for _, index := range []int{-1, 2} {
			s := &service{fail: func(context.Context, int, []int) error { return Reject(index, errDown) }}
			wantError(t, deliver(&connectortest.Context{}, s, nil, 1, 2), true, "the indexes of its batch are 0 to 1")
		}
	})
}

func TestInvalidOptionsAreFatal(t *testing.T) {
	bothSinks(t, func(t *testing.T, deliver deliverFunc) {
		for name, option := range map[string]Option{
			"BatchSize": BatchSize(0), "BatchDelay": BatchDelay(-1), "Retries": Retries(-1),
			"Backoff": Backoff(2, 1), "Timeout": Timeout(-1), "DeadLetter": DeadLetter(nil),
		} {
			wantError(t, deliver(&connectortest.Context{}, &service{}, []Option{option}), true, "funcsink."+name)
		}
	})
	_, err := New[int](nil).NewWriter(&connectortest.Context{})
	wantError(t, err, true, "is nil")
	_, err = WriteAhead(nil, (&service{}).write).NewCommitter(&connectortest.Context{})
	wantError(t, err, true, "the codec of funcsink.WriteAhead is nil")
}
