package fetch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// session is a fetch session with one broker (KIP-227). After its first request, requests and responses
// list only the partitions that have changed. Requests outside the session do not affect it.
type session struct {
	// epoch is that of the next request. With 0, the request replaces the session id by a new session.
	id, epoch int32
	// offsets and topicIDs describe the partitions that the broker has in the session.
	offsets  map[partition]int64
	topicIDs map[string][16]byte
}

// join makes a request that lists all its partitions the next request of the session.
func (s *session) join(r *request) {
	r.fetch.SessionID, r.fetch.SessionEpoch = s.id, s.epoch
	if r.incremental() {
		s.omitUnchanged(r.fetch)
		s.forgetOthers(r)
	}
	// The epoch stays 0 unless a response shows that the broker has received the request.
	s.epoch = 0
	s.offsets = r.from
	s.topicIDs = r.topicIDs
}

func (s *session) omitUnchanged(f *kmsg.FetchRequest) {
	for i := range f.Topics {
		t := &f.Topics[i]
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p kmsg.FetchRequestTopicPartition) bool {
			offset, ok := s.offsets[partition{t.Topic, p.Partition}]
			return ok && offset == p.FetchOffset
		})
	}
	f.Topics = slices.DeleteFunc(f.Topics, func(t kmsg.FetchRequestTopic) bool { return len(t.Partitions) == 0 })
}

func (s *session) forgetOthers(r *request) {
	others := map[string][]int32{}
	for p := range s.offsets {
		if _, ok := r.from[p]; !ok {
			others[p.topic] = append(others[p.topic], p.number)
		}
	}
	for topic, numbers := range others {
		r.fetch.ForgottenTopics = append(r.fetch.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: topic, TopicID: s.topicIDs[topic], Partitions: numbers})
	}
}

// answered notes the answer to a request of the session. Its id is 0 if the broker has declined or lost the session.
func (s *session) answered(a answer) {
	s.id = a.sessionID
	if s.id != 0 {
		s.epoch = max(1, a.request.fetch.SessionEpoch+1) // After an overflow, the epoch continues at 1.
	}
}

// isSessionLost reports whether a new session cures an error. A broker may evict a session at any time.
func isSessionLost(err error) bool {
	return errors.Is(err, kerr.FetchSessionIDNotFound) || errors.Is(err, kerr.InvalidFetchSessionEpoch)
}

// noteSessionID keeps the id of a session whose answer is otherwise discarded, so that the session can be replaced or closed.
func (d *Direct) noteSessionID(a answer) {
	if a.request.inSession() && a.sessionID != 0 {
		d.sessions[a.request.leader].id = a.sessionID
	}
}

func (d *Direct) noteUnpolledSessions() {
	for len(d.run.answers) > 0 {
		d.noteSessionID(<-d.run.answers)
	}
}

// closeTimeout is how long a silent broker may delay a stop. The client allows as much for its own sessions.
const closeTimeout = time.Second

// CloseSessions ends d, and removes its sessions from the brokers' caches, which all consumers share. The client must
// still be open. d may be nil.
func (d *Direct) CloseSessions() {
	if d == nil {
		return
	}
	d.End()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	var requests sync.WaitGroup
	for leader, s := range d.sessions {
		if s.id == 0 {
			continue
		}
		last := kmsg.NewPtrFetchRequest()
		last.SessionID, last.SessionEpoch = s.id, -1
		requests.Go(func() {
			_, _ = last.RequestWith(ctx, d.limiter.client.Broker(int(leader))) // After a failure, the broker evicts the session later.
		})
	}
	requests.Wait()
	clear(d.sessions)
}
