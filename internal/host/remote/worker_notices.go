package remote

import (
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// appendNotices appends the payload of a stage.Notices element.
func appendNotices(b frame.Body, notices []inputtime.Notice) []byte {
	for _, n := range notices {
		b = b.Int(int64(n.Origin)).Int(int64(n.Subtask)).Int(n.Seq).Int(int64(n.Event)).Int(n.Millis)
	}
	return b
}

func parseNotices(payload []byte) (*[]inputtime.Notice, error) {
	var notices []inputtime.Notice
	f := frame.Parse(payload)
	for len(f.Rest()) > 0 && f.Err() == nil {
		notices = append(notices, inputtime.Notice{
			Origin:  int(f.Int()),
			Subtask: int(f.Int()),
			Seq:     f.Int(),
			Event:   inputtime.Event(f.Int()),
			Millis:  f.Int(),
		})
	}
	return &notices, f.Err()
}
