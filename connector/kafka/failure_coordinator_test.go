//go:build long

package kafka

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/weirstream/weir/connector"
)

// answers scripts the responses of Apache Kafka's coordinator for a transaction that producer p
// wrote at epoch e: the error codes for EndTxn, of which the last repeats forever, and the
// described state. kfake does not keep the outcome of a transaction.
type answers struct {
	name  string
	v4    []*kerr.Error // nil stands for no error
	v5    []*kerr.Error
	state string
	// other is true if the transactional id now has a different producer id. bumped is the
	// difference between its epoch and e.
	other  bool
	bumped int16
	// want4 and want5 are the expected outcomes of a commit with EndTxn v4 and v5.
	want4, want5 error
}

func says(codes ...*kerr.Error) []*kerr.Error { return codes }

// install answers the requests of a committer.
func (a answers) install(c *cluster, t Transaction) (sent *[]int16) {
	var versions []int16
	c.fake.ControlKey(int16(kmsg.EndTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		codes := a.v4
		if req.GetVersion() >= endTxnV2 {
			codes = a.v5
		}
		versions = append(versions, req.GetVersion())
		resp := req.ResponseKind().(*kmsg.EndTxnResponse)
		if code := codes[min(len(versions), len(codes))-1]; code != nil {
			resp.ErrorCode = code.Code
		}
		return resp, nil, true
	})
	producer := t.ProducerID
	if a.other {
		producer++
	}
	fault(c.fake, kmsg.DescribeTransactions, -1, describeTransactions(a.state, producer, t.Epoch+a.bumped, 0))
	return &versions
}

// Failures 13, 25, 26, 30 and 35: every response that a Kafka release gives to a repeated commit,
// in both versions of the request.
func TestFailure26EveryCoordinatorResponse(t *testing.T) {
	parallel(t)
	lost, unknown := connector.ErrTransactionLost, connector.ErrTransactionUnknown
	fenced := kerr.ProducerFenced
	state := kerr.InvalidTxnState
	mapping := kerr.InvalidProducerIDMapping
	busy := kerr.ConcurrentTransactions
	for _, a := range []answers{
		{name: "open", v4: says(nil), v5: says(nil), state: "Ongoing"},
		{name: "decided, markers under way", v4: says(busy, busy, busy, nil), v5: says(busy, busy, busy, nil), state: "PrepareCommit"},
		{name: "coordinator moves", v4: says(kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, nil),
			v5: says(kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, nil), state: "Ongoing"},
		// A request in a different version than the original commit cannot determine the outcome,
		// which is why the committable stores the version.
		{name: "committed by v5", v4: says(fenced), v5: says(nil), state: "CompleteCommit", bumped: 1, want4: unknown},
		{name: "committed by v5, its answer lost", v4: says(fenced), v5: says(fenced), state: "CompleteCommit", bumped: 1, want4: unknown},
		{name: "committed by v5, epochs used up", v4: says(mapping), v5: says(nil), state: "CompleteCommit", other: true, want4: unknown},
		{name: "committed by v4", v4: says(nil), v5: says(state), state: "CompleteCommit", want5: unknown},
		{name: "committed by v4, its answer lost", v4: says(fenced), v5: says(state), state: "CompleteCommit", want5: unknown},
		{name: "committed, and the id in use again", v4: says(fenced), v5: says(fenced), state: "Ongoing", bumped: 2, want4: unknown, want5: unknown},
		{name: "expired, 4.0.0", v4: says(fenced), v5: says(fenced), state: "CompleteAbort", bumped: 2, want4: unknown, want5: lost},
		{name: "expired, 4.1 to 4.3", v4: says(fenced), v5: says(state), state: "CompleteAbort", bumped: 1, want4: lost, want5: lost},
		{name: "expired, later", v4: says(fenced), v5: says(fenced), state: "CompleteAbort", bumped: 1, want4: lost, want5: lost},
		{name: "expiring", v4: says(fenced), v5: says(fenced), state: "PrepareEpochFence", bumped: 1, want4: lost, want5: lost},
		{name: "expired, in the words of EndTxn v1", v4: says(kerr.InvalidProducerEpoch), v5: says(kerr.InvalidProducerEpoch), state: "CompleteAbort", bumped: 1, want4: lost, want5: lost},
		{name: "aborted by somebody", v4: says(state), v5: says(state), state: "CompleteAbort", want4: lost, want5: lost},
		{name: "id initialised by somebody", v4: says(fenced), v5: says(fenced), state: "Empty", bumped: 1, want4: unknown, want5: unknown},
		{name: "nothing was ever written", v4: says(state), v5: says(state), state: "Empty", want4: unknown, want5: unknown},
		{name: "id forgotten", v4: says(mapping), v5: says(mapping), state: "Dead", want4: unknown, want5: unknown},
	} {
		t.Run(a.name, func(t *testing.T) {
			for version, want := range map[int16]error{endTxnV1: a.want4, endTxnV2: a.want5} {
				j := newJob(newCluster(t))
				j.scripted = true
				j.start(1, nil)
				j.write(1)
				j.checkpoint()
				j.pending[0].Txn.EndTxn = version
				sent := a.install(j.cluster, j.pending[0].Txn)
				err := j.committer.Commit(j.deadline(), j.pending)
				if !errors.Is(err, want) || want == nil && err != nil {
					t.Errorf("EndTxn v%d: got %v, want %v", version, err, want)
				}
				for _, v := range *sent {
					if v != version { // failure 29
						t.Errorf("EndTxn v%d was sent for a committable of v%d", v, version)
					}
				}
			}
		})
	}
}
