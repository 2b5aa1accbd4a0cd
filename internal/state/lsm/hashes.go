package lsm

import (
	"bytes"
	"cmp"

	"github.com/weirstream/weir/internal/state/ordered"
)

const (
	// A seek costs as much as a scan of seekBytes bytes of tables, or of seekRows rows.
	seekBytes, seekRows = 3 << 10, 16
	// minScanned is the lowest number of prefixes for which a scan is considered.
	minScanned = 128
)

// ScanHashes implements heap.Tier.
func (t *Tier) ScanHashes(prefixes [][]byte, found func(i int, key, row []byte) error) error {
	if err := t.open(); err != nil {
		return err
	}
	done, err := t.scanDense(prefixes, found)
	if err != nil || done == len(prefixes) {
		return withRemedy(err)
	}
	return withRemedy(t.seekHashes(prefixes, done, found))
}

// scanDense reads the first prefixes by one scan, as long as that costs less than a seek for each. It returns
// their number.
func (t *Tier) scanDense(prefixes [][]byte, found func(i int, key, row []byte) error) (done int, err error) {
	if len(prefixes) < minScanned {
		return 0, nil
	}
	last := prefixes[len(prefixes)-1]
	// The size includes deleted and replaced rows, which the scan passes without seeing them.
	size, err := t.db.EstimateDiskUsage(t.space.bounds(prefixes[0], last))
	seeksAreCheaper := size > uint64(len(prefixes))*seekBytes
	if err != nil || seeksAreCheaper {
		return 0, err
	}
	// The estimate omits the memtable, so the scan also counts. Each prefix that it passes saves a seek and earns
	// credit, and each row that nobody wants spends some.
	credit := minScanned * seekRows
	err = t.space.walk(t.db, prefixes[0], ordered.PrefixEnd(last), func(key, row []byte) (bool, error) {
		for bytes.Compare(key, prefixes[done]) >= 0 {
			if bytes.HasPrefix(key, prefixes[done]) {
				return true, found(done, key, row)
			}
			done++
			credit += seekRows
		}
		credit--
		return credit > 0, nil
	})
	if credit > 0 { // The scan has reached its end, so the remaining prefixes have no further rows.
		done = len(prefixes)
	}
	return done, err
}

// seekHashes reads prefixes[first:] by a seek for each.
func (t *Tier) seekHashes(prefixes [][]byte, first int, found func(i int, key, row []byte) error) (err error) {
	it, err := t.db.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, it.Close()) }()
	var buf []byte
	for i := first; i < len(prefixes); i++ {
		prefix := t.space.key(&buf, prefixes[i])
		it.SetBounds(prefix, ordered.PrefixEnd(prefix))
		for ok := it.SeekGE(prefix); ok; ok = it.Next() {
			row, err := it.ValueAndErr()
			if err == nil {
				err = found(i, it.Key()[len(t.space):], row)
			}
			if err != nil {
				return err
			}
		}
		if err := it.Error(); err != nil {
			return err
		}
	}
	return nil
}
