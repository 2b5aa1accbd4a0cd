package devbroker

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/internal/base/newer"
)

// formatVersion is the version of kfake's files that recovery reads and writes.
const formatVersion = 1

// recoverDir prepares a data directory so that kfake loads it as if it had been closed cleanly.
//
// kfake appends records, transaction markers, producer epochs and group offsets to files before it
// answers a request. It saves open transactions and sequence numbers only when it is closed. After a
// crash it would abort the open transactions, which loses the output that a job's checkpoint has
// promised to commit, and it would store a retried batch twice. recoverDir derives the missing state
// from the logs.
//
// It runs at every start and is idempotent, so a crash during recovery or during Close needs no
// special care. The files are kfake's own; the tests of this package fail if an upgrade changes them.
func recoverDir(dir string, logf func(string, ...any)) error {
	var meta struct{ Version int }
	if err := readJSON(filepath.Join(dir, "meta.json"), &meta); err != nil {
		return err
	}
	if meta.Version == 0 {
		return checkPartitionsListed(dir, nil, "meta.json is missing or empty")
	}
	if err := newer.Check(meta.Version, formatVersion); err != nil {
		return err
	}
	if meta.Version != formatVersion {
		return fmt.Errorf("it has format version %d, but this build reads version %d", meta.Version, formatVersion)
	}
	var catalog struct {
		Topics []struct {
			Name       string
			Partitions int32
		}
	}
	if err := readJSON(filepath.Join(dir, "topics.json"), &catalog); err != nil {
		return err
	}
	var all []*partitionLog
	listed := map[string]bool{}
	for _, t := range catalog.Topics {
		for p := range t.Partitions {
			log := newPartitionLog(t.Name, p)
			name := fmt.Sprintf("%s-%d", url.PathEscape(t.Name), p)
			listed[name] = true
			if err := log.recover(filepath.Join(dir, "partitions", name), logf); err != nil {
				return err
			}
			all = append(all, log)
		}
	}
	if err := checkPartitionsListed(dir, listed, "topics.json is missing or does not list it"); err != nil {
		return err
	}
	if err := recoverProducers(filepath.Join(dir, "pids.log"), all); err != nil {
		return err
	}
	if err := recoverSequences(filepath.Join(dir, "seq_windows.json"), all); err != nil {
		return err
	}
	return recoverTransactions(filepath.Join(dir, "session_state.json"), all)
}

// checkPartitionsListed fails with the cause if a partition that is not listed has a segment. kfake
// would serve its records in a new topic of the same name.
func checkPartitionsListed(dir string, listed map[string]bool, cause string) error {
	partitions, err := os.ReadDir(filepath.Join(dir, "partitions"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, p := range partitions {
		if !p.IsDir() || listed[p.Name()] {
			continue
		}
		bases, err := segmentBases(filepath.Join(dir, "partitions", p.Name()))
		if err != nil {
			return err
		}
		if len(bases) > 0 {
			return fmt.Errorf("it has the partition %s, but %s", p.Name(), cause)
		}
	}
	return nil
}

// recoverSequences writes the sequence numbers by which kfake recognizes a retried batch.
func recoverSequences(path string, logs []*partitionLog) error {
	var windows []*sequenceWindow
	for _, log := range logs {
		for _, w := range log.windows {
			windows = append(windows, w)
		}
	}
	return writeJSON(path, map[string]any{"version": formatVersion, "windows": windows})
}

// openTransaction is an open transaction in kfake's session state.
type openTransaction struct {
	Producer int64     `json:"pid"`
	Start    time.Time `json:"txStart"`
	// FirstOffsets holds the transaction's first offset by topic and partition.
	FirstOffsets map[string]map[int32]int64 `json:"txPartFirstOffsets"`
	// Groups and Offsets are the group offsets that the transaction will commit. No log has them, so
	// they survive only a clean shutdown.
	Groups  json.RawMessage `json:"txGroups,omitempty"`
	Offsets json.RawMessage `json:"txOffsets,omitempty"`
}

// recoverTransactions writes the open transactions, and keeps the rest of the session state. The
// timeout of each transaction starts again, so that the time for which the broker was stopped does
// not cost a job its output.
func recoverTransactions(path string, logs []*partitionLog) error {
	var saved struct{ InProgressTxns []openTransaction }
	if err := readJSON(path, &saved); err != nil {
		return err
	}
	now := time.Now()
	open := map[int64]*openTransaction{}
	var list []*openTransaction
	get := func(producer int64) *openTransaction {
		if open[producer] == nil {
			open[producer] = &openTransaction{Producer: producer, Start: now, FirstOffsets: map[string]map[int32]int64{}}
			list = append(list, open[producer])
		}
		return open[producer]
	}
	for _, s := range saved.InProgressTxns {
		if s.Groups != nil {
			t := get(s.Producer)
			t.Groups, t.Offsets = s.Groups, s.Offsets
		}
	}
	for _, log := range logs {
		for producer, first := range log.open {
			t := get(producer)
			if t.FirstOffsets[log.topic] == nil {
				t.FirstOffsets[log.topic] = map[int32]int64{}
			}
			t.FirstOffsets[log.topic][log.partition] = first
		}
	}
	var kept map[string]json.RawMessage
	if err := readJSON(path, &kept); err != nil {
		return err
	}
	state := map[string]any{}
	for key, value := range kept {
		state[key] = value
	}
	// kfake would add the time since shutdownAt to the start of each transaction.
	state["inProgressTxns"], state["shutdownAt"] = list, now
	return writeJSON(path, state)
}
