package worker

import (
	"math"

	"github.com/weirstream/weir/internal/engine/stage"
)

// delayWatermarks applies graph.Node.WatermarkDelay to a writer of the node's stage.
func delayWatermarks(w stage.Writer, millis int64) stage.Writer {
	if millis == 0 {
		return w
	}
	return delayingWriter{w, millis}
}

type delayingWriter struct {
	stage.Writer
	millis int64
}

func (w delayingWriter) Control(e stage.Element) {
	if e.Kind == stage.Watermark && e.Time != math.MaxInt64 {
		e.Time = max(e.Time, math.MinInt64+w.millis) - w.millis
	}
	w.Writer.Control(e)
}
