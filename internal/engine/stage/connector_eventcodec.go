package stage

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
)

// EncodeEvent encodes an event that the enumerator or a reader of the source n has sent with
// SendEvent. Every error is fatal (connector.ErrFatal), because a restart would send the same event.
func EncodeEvent(n *graph.Node, event any) (data []byte, err error) {
	err = withEventCodec(n, fmt.Sprintf("send an event of type %T to", event), func(c connector.EventCodec) (err error) {
		data, err = c.AppendEvent(nil, event)
		return err
	})
	return data, err
}

// DecodeEvent decodes what EncodeEvent has returned. The event does not alias data. Every error is
// fatal.
func DecodeEvent(n *graph.Node, data []byte) (event any, err error) {
	err = withEventCodec(n, "receive an event from", func(c connector.EventCodec) (err error) {
		event, err = c.DecodeEvent(append([]byte(nil), data...))
		return err
	})
	return event, err
}

func withEventCodec(n *graph.Node, action string, call func(connector.EventCodec) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("its EventCodec must return an error, but it panicked: %v\n%s", p, debug.Stack())
		}
		if errors.Is(err, errors.ErrUnsupported) {
			err = fmt.Errorf("%w; implement connector.EventCodec for the event in the source that sends it, or run the job in one process", err)
		}
		if err != nil {
			err = connector.Fatal(fmt.Errorf("%s: source %q cannot %s another process: %w", n.Site, n.ID, action, err))
		}
	}()
	return call(n.Abilities().Events)
}
