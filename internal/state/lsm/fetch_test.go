package lsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Several readers return the same as a single reader: every row once, for its key, even if the rows
// exceed a reader's buffer.
func TestFetchTogether(t *testing.T) {
	d, err := Open(Options{Dir: t.TempDir(), Memory: 1 << 20, Stores: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	tier, err := d.Tier("fetch")
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		tier.Close()
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	rng := rand.New(rand.NewPCG(1, 2))
	rows, changes := map[string][]byte{}, tier.Change()
	for i := range 3000 {
		size := 1 + rng.IntN(200)
		if i%100 == 0 {
			size = readerBytes/2 + rng.IntN(readerBytes)
		}
		key, row := benchKey(i), bytes.Repeat([]byte{byte(i) | 1}, size)
		rows[string(key)] = row
		if err := changes.Put(key, row); err != nil {
			t.Fatal(err)
		}
	}
	if err := changes.Commit(); err != nil {
		t.Fatal(err)
	}
	for _, slow := range []bool{true, false} {
		d.slowRead = time.Hour
		if slow {
			d.slowRead = 0 // every read counts as slow
		}
		for range 20 {
			keys := make([][]byte, 1+rng.IntN(1000))
			for i := range keys {
				keys[i] = benchKey(rng.IntN(4000))
			}
			slices.SortFunc(keys, bytes.Compare)
			keys = slices.CompactFunc(keys, bytes.Equal)
			got := map[string][]byte{}
			if err := tier.Fetch(keys, func(i int, row []byte) error {
				if got[string(keys[i])] != nil {
					t.Errorf("row %x is returned twice", keys[i])
				}
				got[string(keys[i])] = bytes.Clone(row)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			want := 0
			for _, k := range keys {
				if row, ok := rows[string(k)]; ok {
					want++
					if !bytes.Equal(got[string(k)], row) {
						t.Errorf("row %x has %d bytes, want %d", k, len(got[string(k)]), len(row))
					}
				}
			}
			if len(got) != want {
				t.Errorf("%d rows, want %d", len(got), want)
			}
		}
		if tier.diskBound != slow {
			t.Errorf("the fetch waits for the disk: %t, want %t", tier.diskBound, slow)
		}
	}
	// An error from the callback ends the fetch.
	errTaken := errors.New("not wanted")
	tier.diskBound = true
	if err := tier.Fetch([][]byte{benchKey(1)}, func(int, []byte) error { return errTaken }); !errors.Is(err, errTaken) {
		t.Error(err)
	}
	// So does a panic, for example when state memory is exhausted. The tier may then be closed,
	// because all readers have ended.
	var keys [][]byte
	for i := range 3000 {
		if i%100 != 0 { // the skipped keys have large rows
			keys = append(keys, benchKey(i))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	tier.diskBound, tier.readers = true, [readers]reader{}
	func() {
		defer func() {
			if recover() == nil {
				t.Error("no panic")
			}
		}()
		_ = tier.Fetch(keys, func(int, []byte) error { panic("no room") })
	}()
	read := 0
	for i := range tier.readers {
		read += len(tier.readers[i].ends)
	}
	if want := len(keys) - len(keys)/readers; read != want {
		t.Errorf("after a panic %d rows are read, want %d", read, want)
	}
}

func benchKey(i int) []byte {
	k := binary.BigEndian.AppendUint16(nil, uint16(i%64))
	k = binary.BigEndian.AppendUint32(k, uint32(i)*2654435761)
	return binary.LittleEndian.AppendUint64(k, uint64(i))
}
