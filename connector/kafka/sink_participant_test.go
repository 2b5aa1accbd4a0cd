package kafka

import "testing"

// Rule 10: a pre-commit succeeds only with the producer identity that wrote the records.
func TestRule10PreCommitComparesIdentities(t *testing.T) {
	parallel(t)
	j := newJob(newCluster(t))
	j.start(1, nil)
	j.write(1)
	j.flush()
	j.parts[0].current.produced.identity.epoch-- // the client was reinitialized since
	if _, err := j.tryCheckpoint(); err == nil {
		t.Error("a transaction was pre-committed under an identity that wrote none of its records")
	}
}
