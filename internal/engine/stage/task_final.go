package stage

import "math"

// EndAware is an operator that distinguishes the end of its input from the final watermark. A source
// without event time sends that watermark while it runs. The operator heads its stage.
type EndAware interface {
	// HoldsFinalWatermark reports whether the final watermark must wait, because results with an
	// earlier time will follow. The task asks again before each step, until the answer is false or
	// the inputs have ended.
	HoldsFinalWatermark() (bool, error)
	// InputsEnded is called when all inputs have ended. An advance to the final watermark follows,
	// even if there has been one.
	InputsEnded()
}

// mayHoldFinalWatermark reports whether the first operator or its timers may need the final watermark to wait.
func (t *Task) mayHoldFinalWatermark() bool { return t.endAware != nil || t.holdsAnyTimer() }

// releaseFinalWatermark advances to the final watermark unless the first operator or its timers hold it back.
func (t *Task) releaseFinalWatermark() (released bool, err error) {
	if t.holdsAnyTimer() {
		return false, nil
	}
	if t.endAware != nil {
		if held, err := t.endAware.HoldsFinalWatermark(); held || err != nil {
			return false, err
		}
	}
	t.finalPending = false
	return true, t.eventTime(math.MaxInt64, false)
}
