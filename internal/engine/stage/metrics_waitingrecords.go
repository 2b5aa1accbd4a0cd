package stage

import "time"

// The gauges of a Postponing operator.
const (
	WaitingKeysGauge    = "asyncWaitingKeys"
	WaitingRecordsGauge = "asyncWaitingRecords"
	// OldestWaitingGauge is the age of the oldest waiting record in milliseconds, or 0. The value of an operator is the
	// maximum over its subtasks.
	OldestWaitingGauge = "asyncOldestWaitingMillis"
)

// WaitingRecords describes the records that wait for a retry in a Postponing operator. It does not change.
type WaitingRecords struct {
	Keys, Records int64
	// Since is the wall clock in ms at which the oldest record has arrived. Cause is the last error of its key.
	Since int64
	Cause string
	// Full is true if the operator takes no input because of the number of records, and DelaysEnd if its input has
	// ended.
	Full, DelaysEnd bool
}

// WaitingIn combines the waiting records of the subtasks of an operator.
func WaitingIn(subtasks []*Metrics) (all WaitingRecords) {
	for _, m := range subtasks {
		w := m.Waiting.Load()
		if w == nil || w.Records == 0 {
			continue
		}
		if all.Records == 0 || w.Since < all.Since {
			all.Since = w.Since
			all.Cause = w.Cause
		}
		all.Keys += w.Keys
		all.Records += w.Records
		all.Full = all.Full || w.Full
		all.DelaysEnd = all.DelaysEnd || w.DelaysEnd
	}
	return all
}

// addGauges returns gauges with those of w. Both may be nil. The age is computed here, because it also grows while the
// task sleeps.
func (w *WaitingRecords) addGauges(gauges map[GaugeID]int64) map[GaugeID]int64 {
	if w == nil {
		return gauges
	}
	if gauges == nil {
		gauges = map[GaugeID]int64{}
	}
	var age int64
	if w.Records > 0 {
		age = max(time.Now().UnixMilli()-w.Since, 0)
	}
	gauges[GaugeID{Name: WaitingKeysGauge}] = w.Keys
	gauges[GaugeID{Name: WaitingRecordsGauge}] = w.Records
	gauges[GaugeID{Name: OldestWaitingGauge}] = age
	return gauges
}
