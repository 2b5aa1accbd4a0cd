package operators

import (
	"cmp"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/stream"
)

// temporalModel keeps all versions, and searches them for each record.
type temporalModel struct {
	left              bool
	retention         int64 // 0 for none
	records, versions []rec
}

func (m *temporalModel) join(c joinInputs, opts ...stream.Option) texts {
	retention := cmp.Or(millis(m.retention), stream.KeepForever)
	opts = append(opts, stream.DeleteWhen(rec.deleted))
	if m.left {
		return stream.LeftTemporalJoin(c, "join", retention, leftText, opts...)
	}
	return stream.TemporalJoin(c, "join", retention, innerText, opts...)
}

// newest returns the last version of a key at or before a time, or nil.
func (m *temporalModel) newest(key, t int64) (newest *rec) {
	for i, v := range m.versions {
		if v.Ref == key && v.At <= t && (newest == nil || v.At >= newest.At) {
			newest = &m.versions[i]
		}
	}
	return newest
}

func (m *temporalModel) expired(v *rec, t int64) bool {
	return m.retention > 0 && t >= v.At+m.retention
}

func (m *temporalModel) results(a rec) []string {
	v := m.newest(a.Ref, a.At)
	if v != nil && (v.deleted() || m.expired(v, a.At)) {
		v = nil
	}
	if v == nil && !m.left {
		return nil
	}
	return []string{timed(leftText(a, v), a.At)}
}

// forgetDeleted models that without a retention, nothing remains of a deleted key.
func (m *temporalModel) forgetDeleted(wm int64) {
	var kept []rec
	for _, v := range m.versions {
		if m.retention > 0 || v.At > wm || !m.newest(v.Ref, wm).deleted() {
			kept = append(kept, v)
		}
	}
	m.versions = kept
}

func (m *temporalModel) push(input int, v rec, wm int64) (results []string, late bool) {
	switch {
	case input == 1:
		m.versions = append(m.versions, v)
		m.forgetDeleted(wm)
		return nil, v.At <= wm
	case v.At == wm:
		return m.results(v), false
	}
	m.records = append(m.records, v)
	return nil, v.At < wm
}

func (m *temporalModel) advance(from, to int64) (results []string) {
	for _, a := range m.records {
		if from < a.At && a.At <= to {
			results = append(results, m.results(a)...)
		}
	}
	m.forgetDeleted(to)
	return results
}

func (m *temporalModel) keys(wm int64) (keys []int64) {
	for _, a := range m.records {
		if a.At > wm {
			keys = append(keys, a.Ref)
		}
	}
	for _, v := range m.versions {
		if !m.expired(&v, wm) {
			keys = append(keys, v.Ref)
		}
	}
	return keys
}

func TestTemporalJoinsAgainstModel(t *testing.T) {
	forSeeds(t, 15, func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 21))
		m := &temporalModel{left: seed%2 == 0}
		if seed%3 > 0 {
			m.retention = 1 + rng.Int64N(15)
		}
		compareWithJoinModel(t, rng, m, "records", "versions")
	})
}
