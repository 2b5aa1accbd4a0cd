package async

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Retry has the fields of stream.AsyncRetry.
type Retry struct {
	Attempts        int
	Delay, MaxDelay time.Duration
	If              func(error) bool
}

// FailureTag is the value of stream.AsyncFailuresTo.
type FailureTag struct {
	// Side has records of the type stream.AsyncFailure[T], and Input is T.
	declare.Side
	Input reflect.Type
	// Wrap returns a new stream.AsyncFailure[T].
	Wrap func(record erased.Ref, o Outcome) erased.Ref
}

// spec is the declaration of the operator. All subtasks share it.
type spec struct {
	config Config
	// failures is zero without the option stream.AsyncFailuresTo.
	failures FailureTag
	// keys computes the keys of the records. It is nil if they are unknown.
	keys *stage.HashEdge

	in *anycodec.Type
	// newItem copies a record. If catch is true, a panic of the user's function is an error.
	newItem func(v erased.Ref, at times, catch bool) item
	// declareList declares the state that holds the records.
	declareList func(*state.Registry) recordList
	// recordOptions are the options of each state that holds records.
	recordOptions []state.Option
}

// add takes the options and adds the operator to the job.
func (s *spec) add(c *declare.Call, out *erased.Type) declare.Stream {
	s.takeOptions(c)
	c.Asynchronous, c.Calls.Ordered = true, !s.config.Unordered
	c.CheckStorable(0, s.in)
	s.keys, s.config.Keyed = c.In[0].Edge, c.In[0].Edge != nil
	if s.keys == nil {
		s.keys = upstreamKeys(c.Inputs)
	}
	if s.config.Later != nil {
		c.Calls.RetriesLater, s.recordOptions = true, c.RecordOptions(s.in.Reflect)
		c.Keyed(out, func() operator.Stateful { return &laterOp{caller: caller{spec: s}} })
	} else {
		c.Unkeyed(out, func() operator.Stateful { return &asyncOp{caller: caller{spec: s}} })
	}
	f := c.Factory
	if f.Registry().Err() != nil {
		c.Failf("AsyncMap stores its input in snapshots, with the codec of stream.RecordCodec if that is given")
	}
	if s.keys != nil {
		c.Calls.KeyHashes = func(lists []snapshot.ListState) ([]uint32, error) {
			return s.storedHashes(f.Registry(), lists)
		}
	}
	if s.failures.Wrap != nil {
		if err := f.DeclareSide(s.failures.Tag, s.failures.Records); err != nil {
			c.Failf("AsyncFailuresTo: %w", err)
		}
	}
	f.CloseSides("pass the tag to the option AsyncFailuresTo")
	f.SetEvolution(operator.Evolution{Migration: operator.MigrateRecords, Complete: "results are complete for the records that arrive after the restore"})
	return c.Add()
}

func (s *spec) takeOptions(call *declare.Call) {
	s.config = Config{Limit: 100, Timeout: 20 * time.Second, Attempts: 1, Unordered: call.TakeFlag("AsyncUnordered")}
	c := &s.config
	if v, ok := call.Take("AsyncLimit"); ok {
		c.Limit = v.(int)
		if c.Limit < 1 {
			call.Failf("AsyncLimit(%d): the limit must be at least 1", c.Limit)
		}
	}
	if v, ok := call.Take("AsyncTimeout"); ok {
		c.Timeout = v.(time.Duration)
		if c.Timeout <= 0 {
			call.Failf("AsyncTimeout(%v): the timeout must be positive", c.Timeout)
		}
	}
	if v, ok := call.Take("AsyncRetryLater"); ok {
		if err := v.(Later).configure(c, call.In[0].Edge != nil); err != nil {
			call.Failf("AsyncRetryLater: %w", err)
		}
	}
	if call.TakeFlag("AsyncFailExpired") {
		if c.Later == nil {
			call.Failf("AsyncFailExpired has no effect without AsyncRetryLater, whose time lets records expire; " +
				"add that option to a KeyedAsyncMap, or remove AsyncFailExpired")
		} else {
			c.Later.failExpired = true
			call.Describe("fail expired", true)
		}
	}
	if v, ok := call.Take("AsyncRetry"); ok || c.Later != nil {
		retry, _ := v.(Retry)
		if err := retry.configure(c); err != nil {
			call.Failf("AsyncRetry: %w", err)
		}
	}
	if v, ok := call.Take("AsyncFailuresTo"); ok {
		s.failures = v.(FailureTag)
		if s.failures.Input != s.in.Reflect {
			call.Failf("the tag of AsyncFailuresTo is for records of type %v, but the records have the type %v", s.failures.Input, s.in)
		}
	}
	call.Describe("limit", c.Limit)
	call.Describe("ordered", !c.Unordered)
	call.Describe("timeout", c.Timeout)
	call.Describe("attempts", c.Attempts)
	if l := c.Later; l != nil {
		call.Describe("attempts", l.attempts)
		if l.attempts == 0 {
			call.Describe("attempts", "unlimited")
		}
		call.Describe("retry within", l.Within)
		call.Describe("max waiting", l.MaxWaiting)
	}
}

// configure sets c.Later, and what it implies.
func (l Later) configure(c *Config, keyed bool) error {
	if !keyed {
		return errors.New("the records wait in the state of their key; use stream.KeyBy and stream.KeyedAsyncMap")
	}
	c.Later, c.Unordered = &l, true
	switch {
	case l.Within < time.Millisecond:
		return fmt.Errorf("the time %v is too short; give at least a millisecond", l.Within)
	case l.MaxWaiting < 1:
		return fmt.Errorf("the number of waiting records is %d, but it must be at least 1", l.MaxWaiting)
	}
	return nil
}

// configure sets the retry options of c, with their defaults. c.Timeout and c.Later must be set.
func (r Retry) configure(c *Config) error {
	if r.Delay == 0 {
		r.Delay = 100 * time.Millisecond
		if r.MaxDelay > 0 {
			r.Delay = min(r.Delay, r.MaxDelay)
		}
	}
	if r.MaxDelay == 0 {
		r.MaxDelay = max(r.Delay, 5*time.Second)
	}
	c.Attempts = r.Attempts
	c.Delay = r.Delay
	c.MaxDelay = r.MaxDelay
	c.Retryable = r.If
	if c.Later != nil { // No retry waits in a slot.
		c.Attempts, c.Later.attempts = 1, r.Attempts
	}
	switch {
	case r.Attempts < 0 || c.Attempts < 1:
		return fmt.Errorf("the field Attempts is %d, but it includes the first call and must be at least 1", r.Attempts)
	case r.Delay < 0:
		return fmt.Errorf("the Delay %v is negative", r.Delay)
	case r.MaxDelay < r.Delay:
		return fmt.Errorf("the MaxDelay %v is shorter than the Delay %v", r.MaxDelay, r.Delay)
	case c.Later != nil && r.Attempts != 1 && r.Delay >= c.Later.Within && c.Later.Within >= time.Millisecond:
		return fmt.Errorf("the Delay %v leaves no time for a retry within %v; shorten it or raise the time of AsyncRetryLater",
			r.Delay, c.Later.Within)
	case c.Attempts > 1 && c.Timeout > 0 && r.Delay >= c.Timeout:
		return fmt.Errorf("the Delay %v leaves no time for a retry within the timeout of %v; shorten it or raise AsyncTimeout", r.Delay, c.Timeout)
	}
	return nil
}

// upstreamKeys returns the edge into the keyed operator whose results arrive unchanged through these edges,
// or nil if the keys of those results are unknown.
func upstreamKeys(in []graph.Edge) *stage.HashEdge {
	for ; len(in) == 1 && in[0].Partition == graph.Forward && in[0].Tag == ""; in = in[0].From.Inputs {
		if n := in[0].From; n.ResultsHaveKeys && len(n.Inputs) > 0 { // An invalid side output has no edges.
			return n.Inputs[0].Body.(*stage.HashEdge)
		} else if n.Kind != "filter" {
			break
		}
	}
	return nil
}

// storedHashes implements graph.Calls.KeyHashes.
func (s *spec) storedHashes(declared *cell.Registry, lists []snapshot.ListState) ([]uint32, error) {
	r := declared.Bind(new(entry.Cursor))
	records := s.declareLists((*state.Registry)(r)).records
	if err := r.RestoreLists(lists); err != nil {
		return nil, err
	}
	if !s.config.Keyed {
		// The key function was written for the input of the operator upstream. If it panics on a result,
		// the keys are unknown.
		defer func() { _ = recover() }()
	}
	return s.keys.Hashes(records.get()), nil
}
