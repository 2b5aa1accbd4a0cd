package jointest

import (
	"math"
)

// Temporal keeps all versions, and searches them for each record.
type Temporal struct {
	Left              bool
	Retention         int64 // 0 for none
	Lateness          int64
	records, versions []Record
}

// newest returns the last version of a key at or before a time, or nil.
func (m *Temporal) newest(key, t int64) (newest *Record) {
	for i, v := range m.versions {
		if v.Key == key && v.At <= t && (newest == nil || v.At >= newest.At) {
			newest = &m.versions[i]
		}
	}
	return newest
}

func (m *Temporal) expired(v *Record, t int64) bool {
	return m.Retention > 0 && t >= v.At+m.Retention
}

func (m *Temporal) results(a Record) []Result {
	v := m.newest(a.Key, a.At)
	if v != nil && (v.Deleted || m.expired(v, a.At)) {
		v = nil
	}
	if v == nil && !m.Left {
		return nil
	}
	return []Result{{&a, v, a.At}}
}

// earliest returns the time before which a record is too late.
func (m *Temporal) earliest(wm int64) int64 {
	if wm == math.MinInt64 || wm == math.MaxInt64 {
		return wm
	}
	return wm - m.Lateness
}

// forgetDeleted models that without a retention, nothing remains of a deleted key.
func (m *Temporal) forgetDeleted(wm int64) {
	wm = m.earliest(wm)
	var kept []Record
	for _, v := range m.versions {
		if m.Retention > 0 || v.At > wm || !m.newest(v.Key, wm).Deleted {
			kept = append(kept, v)
		}
	}
	m.versions = kept
}

// Push implements Model.
func (m *Temporal) Push(input int, v Record, wm int64) (results []Result, late bool) {
	switch {
	case input == 1:
		m.versions = append(m.versions, v)
		m.forgetDeleted(wm)
		return nil, v.At <= wm
	case v.At < m.earliest(wm):
		return nil, true
	case v.At <= wm:
		return m.results(v), false
	}
	m.records = append(m.records, v)
	return nil, false
}

// Advance implements Model.
func (m *Temporal) Advance(from, to int64) (results []Result) {
	for _, a := range m.records {
		if from < a.At && a.At <= to {
			results = append(results, m.results(a)...)
		}
	}
	m.forgetDeleted(to)
	return results
}

// Keys implements Model.
func (m *Temporal) Keys(wm int64) (keys []int64) {
	for _, a := range m.records {
		if a.At > wm {
			keys = append(keys, a.Key)
		}
	}
	for _, v := range m.versions {
		if !m.expired(&v, m.earliest(wm)) {
			keys = append(keys, v.Key)
		}
	}
	return keys
}
