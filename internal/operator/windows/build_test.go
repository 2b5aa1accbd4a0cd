package windows_test

import (
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func buildError(op operator, w window.Assigner, opts ...stream.Option) error {
	j := stream.NewJob("test")
	stream.To(op(stream.FromSlice(j, "in", []rec{}), "windows", w, opts...), "out", connector.Discard[string]())
	_, err := j.Build()
	return err
}

func TestInvalidDeclarations(t *testing.T) {
	second, processing := window.Tumbling(time.Second), window.Tumbling(time.Second, window.ProcessingTime())
	for _, c := range []struct {
		w    window.Assigner
		opt  stream.Option
		want string
	}{
		{window.Assigner{}, stream.Trigger(window.CountTrigger(1)), "no window is given"},
		{window.Session(0), nil, "session gap 0s: it must be positive"},
		{window.SessionBy(func(int) time.Duration { return ms }), nil, "takes a int, but the records have the type windowtest.Record"},
		{window.Global(), nil, "would never fire"},
		{window.Global(), stream.Trigger(window.ProcessingTimeTrigger()), "would never fire"},
		{window.Global(), stream.Trigger(window.Purging(window.ProcessingTimeTrigger())), "would never fire"},
		{window.Global(), stream.Trigger(window.Purging(window.Purging(window.ProcessingTimeTrigger()))), "would never fire"},
		{processing, stream.Trigger(window.EventTimeTrigger()), "EventTimeTrigger does not suit tumbling(1s,processing-time)"},
		{window.Session(ms, window.ProcessingTime()), stream.Trigger(window.Purging(window.EventTimeTrigger())), "EventTimeTrigger does not suit"},
		{window.Count(2), stream.Trigger(window.CountTrigger(1)), "count windows take no trigger"},
		{second, stream.Trigger(nil), "the trigger is nil"},
		{second, stream.Trigger(window.Purging(nil)), "Purging is nil"},
		{second, stream.Trigger(window.Purging(window.CountTrigger(0))), "CountTrigger(0)"},
		{second, stream.Trigger(window.EarlyEventTime(0)), "trigger interval 0s"},
		{window.Session(ms), stream.AllowedLateness(-ms), "allowed lateness -1ms"},
		{processing, stream.AllowedLateness(ms), "AllowedLateness is an option of event-time windows"},
	} {
		opts := []stream.Option{stream.Named("windows")}
		if c.opt != nil {
			opts = append(opts, c.opt)
		}
		for _, o := range windowtest.Operators {
			expectError(t, buildError(o.Op, c.w, opts...), "operators.go:", `operator "windows"`, c.want)
		}
	}
	expectError(t, buildError(windowtest.Apply, processing, stream.LateTo(lateTag)), "needs event-time windows")
	expectError(t, buildError(windowtest.CoGroup, second, stream.LateTo(lateTag)), "use LateFirstTo and LateSecondTo")
	expectError(t, buildError(windowtest.Apply, second, stream.MigrateAccumulator(bitsOfList)), "use MigrateRecords")
	expectError(t, buildError(func(in stream.Stream[rec], id string, w window.Assigner, _ ...stream.Option) stream.Stream[string] {
		return stream.Apply[string, rec, string](stream.KeyBy(in, windowtest.KeyOf), id, w, nil)
	}, second), "the function is nil")
}

func TestGlobalWindowAcceptsATriggerThatEmbedsTheProcessingTimeTrigger(t *testing.T) {
	check(t, buildError(windowtest.Apply, window.Global(), stream.Trigger(window.Purging(untilLogout{window.ProcessingTimeTrigger()}))))
}

func TestGapOfARecordMustBePositive(t *testing.T) {
	h := newRig(t, windowtest.AggregateFixed, window.SessionBy(windowtest.GapOf))
	expectError(t, h.Try(func() { h.push(1, 1) }), "key k", "returns 0s")
}

// bitsOfList converts the accumulator of windowtest.IDList to that of windowtest.IDSet.
func bitsOfList(list []byte) (bits windowtest.IDBits, err error) {
	ids, _ := windowtest.IDList{}.Result(&list)
	for _, id := range ids {
		if err := (windowtest.IDSet{}).Add(&bits, rec{ID: id}); err != nil {
			return bits, err
		}
	}
	return bits, nil
}
