package kafka

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// partitionSet has, for each topic, true at the index of each partition in the set.
type partitionSet map[string][]bool

// add adds the partitions of acknowledged records.
func (s partitionSet) add(records []kgo.Record) {
	var in []bool
	for i := range records {
		r := &records[i]
		if i == 0 || r.Topic != records[i-1].Topic {
			in = s[r.Topic]
		}
		if missing := int(r.Partition) + 1 - len(in); missing > 0 {
			in = append(in, make([]bool, missing)...)
			s[r.Topic] = in
		}
		in[r.Partition] = true
	}
}

// writtenPartitions passes the partitions of pre-committed transactions from the writers of a sink to its committer,
// which saves a request before each commit. A committer in another process, or after a restart, asks the brokers.
type writtenPartitions struct {
	mu   sync.Mutex
	byID map[string]writtenTxn
}

type writtenTxn struct {
	writer     *participant
	identity   producerIdentity
	partitions partitionSet
}

// store replaces the entry of the id's previous transaction.
func (w *writtenPartitions) store(id string, t writtenTxn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byID == nil {
		w.byID = map[string]writtenTxn{}
	}
	w.byID[id] = t
}

// forget removes the entries of a writer, whose ids no later attempt uses.
func (w *writtenPartitions) forget(writer *participant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, t := range w.byID {
		if t.writer == writer {
			delete(w.byID, id)
		}
	}
}

// of returns the partitions of the transactions, or false if those of any transaction are unknown.
func (w *writtenPartitions) of(txns []Transaction) (kadm.TopicsSet, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := kadm.TopicsSet{}
	for _, t := range txns {
		entry, ok := w.byID[t.ID]
		if !ok || entry.identity != (producerIdentity{t.ProducerID, t.Epoch}) {
			return nil, false
		}
		for topic, in := range entry.partitions {
			for p, written := range in {
				if written {
					all.Add(topic, int32(p))
				}
			}
		}
	}
	return all, true
}
