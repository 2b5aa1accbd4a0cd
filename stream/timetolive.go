package stream

import (
	"time"

	"github.com/weirstream/weir/state"
)

const timeToLiveOption = "TimeToLive"

// TimeToLive makes Reduce, RunningAggregate, RunningTop or RunningTopFunc forget a key that has had
// no record for d, which must be at least a millisecond. The key's next record starts from scratch.
// The clock is the wall clock, and the rules of state.TTL apply. The option has no effect in batch
// mode. By default a key is never forgotten.
func TimeToLive(d time.Duration) Option {
	return specificOption{name: timeToLiveOption, owners: "Reduce, RunningAggregate, RunningTop and RunningTopFunc", value: d}
}

// takeTimeToLive takes the option TimeToLive and returns it as the options of a state. Reads renew
// the time, because a record that does not change the state only reads it.
func (s *settings) takeTimeToLive() []state.Option {
	v, ok := s.take(timeToLiveOption)
	if !ok {
		return nil
	}
	d := v.(time.Duration)
	s.Options["time to live"] = d.String()
	return []state.Option{state.TTL(d, state.OnReadAndWrite)}
}
