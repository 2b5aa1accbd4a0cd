//go:build long

package kafka

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// allow creates ACLs for a user, and waits until the broker has applied them.
func (s *secure) allow(user string, acls *kadm.ACLBuilder) {
	s.Helper()
	created, err := s.adm.CreateACLs(s.Context(), acls.Allow("User:"+user).AllowHosts("*"))
	for _, c := range created {
		err = errors.Join(err, c.Err)
	}
	s.mustWrite(err)
	for ctx := s.deadline(); ; backoff.Sleep(ctx, minPause) {
		described, err := s.adm.DescribeACLs(ctx, acls)
		s.mustWrite(err)
		n := 0
		for _, d := range described {
			n += len(d.Described)
		}
		if n >= len(created) {
			return
		}
	}
}

// user creates a user with these ACLs, and returns the options that log in as the user.
func (s *secure) user(acls ...*kadm.ACLBuilder) []ClientOption {
	s.Helper()
	name := "u" + s.topic(1)
	_, err := s.adm.AlterUserSCRAMs(s.Context(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}})
	s.mustWrite(err)
	// The broker applies changes in order, so it knows the user once it has the ACLs.
	for _, acl := range acls {
		s.allow(name, acl)
	}
	return secured([]string{s.login}, s.trusting(), kgo.SASL(scram.Auth{User: name, Pass: "p"}.AsSha256Mechanism()))
}

func literal(operations ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...)
}

func prefixed(operations ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().ResourcePatternType(kadm.ACLPatternPrefixed).Operations(operations...)
}

// TestDocumentedACLs grants what the table in docs/reference/kafka.md lists, and nothing else.
func TestDocumentedACLs(t *testing.T) {
	parallel(t)
	t.Run("real", func(t *testing.T) {
		s := realSecure(t)
		// exactlyOnce commits, and recovers from a crash with an open transaction.
		exactlyOnce := func(j *job, delivery SinkOption, as []ClientOption) {
			j.opts = append(j.opts, delivery, as[0], as[1])
			j.start(1, nil)
			for range 4 {
				j.write(1)
				j.full()
			}
			j.write(1)
			snapshot := j.checkpoint()
			j.write(1)
			j.flush()
			j.crash()
			if held := j.decode(snapshot); held[0].Txn.HasCopy() {
				j.expire(held...)
			}
			j.start(1, snapshot)
			j.wantExact([]int{5})
		}
		ids := func() *kadm.ACLBuilder { return prefixed(kadm.OpWrite).TransactionalIDs("team.orders.") }

		// With Write alone, the sink warns. With DescribeConfigs, it knows the topic's limit.
		topic := s.topicWith("max.message.bytes=8388608")
		as := s.user(literal(kadm.OpWrite).Topics(topic))
		ctx, log := loggingContext()
		s.mustWrite(writeBatches(s.cluster, Sink(topic, text{}, as[0], as[1]), ctx, []string{"a"}))
		expect.Error(t, errors.New(log.String()), "allow DescribeConfigs")
		as = s.user(literal(kadm.OpWrite, kadm.OpDescribeConfigs).Topics(topic))
		s.mustWrite(writeBatches(s.cluster, Sink(topic, text{}, as[0], as[1]), &connectortest.Context{}, []string{strings.Repeat("b", 2<<20)}))

		// Without the transactional ids, an exactly-once sink fails fatally.
		err := commitOneRecord(s.deadline(), Sink(topic, text{}, TwoPhase("team.orders"), as[0], as[1]))
		expect.Error(t, err, kerr.TransactionalIDAuthorizationFailed.Message, `Write on the transactional ids with the prefix "team.orders."`)
		wantFatal(t, err, true)

		j := newJob(s.cluster)
		exactlyOnce(j, TwoPhase("team.orders"), s.user(literal(kadm.OpWrite, kadm.OpDescribeConfigs).Topics(j.topic), ids()))

		// ExactlyOnce also needs its marker topic. The error names what is missing.
		markers := MarkerTopic(topic + "-markers")
		onMarkers := func(operations ...kadm.ACLOperation) *kadm.ACLBuilder {
			return literal(operations...).Topics(topic + "-markers")
		}
		for _, granted := range [][]kadm.ACLOperation{{kadm.OpDescribe}, {kadm.OpCreate, kadm.OpDescribeConfigs, kadm.OpWrite}, {kadm.OpDescribeConfigs, kadm.OpRead}} {
			as = s.user(literal(kadm.OpWrite).Topics(topic), ids(), onMarkers(granted...))
			err = commitOneRecord(s.deadline(), Sink(topic, text{}, ExactlyOnce("team.orders"), markers, as[0], as[1]))
			expect.Error(t, err, "allow Read, Write and DescribeConfigs on the topic", "kafka.TwoPhase")
			wantFatal(t, err, true)
		}
		j = newJob(s.cluster, markers)
		exactlyOnce(j, ExactlyOnce("team.orders"), s.user(literal(kadm.OpWrite).Topics(j.topic), ids(), onMarkers(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)))
		j = newJob(s.cluster, twoPhase, Witness())
		exactlyOnce(j, TwoPhase("team.orders"), s.user(literal(kadm.OpWrite, kadm.OpRead).Topics(j.topic), ids(), prefixed(kadm.OpRead).Groups("team.orders.")))

		group := s.topic(1)
		as = s.user(literal(kadm.OpRead).Topics(topic))
		if got := s.read(Source(topic, text{}, Until(Latest()), as[0], as[1]), 1); len(got) != 2 {
			t.Errorf("the source read %d records, want 2", len(got))
		}
		as = s.user(literal(kadm.OpRead).Topics(topic).Groups(group))
		run := s.start(Source(topic, text{}, StartAt(Committed(group, Earliest())), Group(group), as[0], as[1]), 1, nil)
		s.count(run, 2)
		s.snapshot(run, 1)
		s.mustWrite(errors.Join(run.Complete(1), run.Close()))
		offsets, err := s.adm.FetchOffsets(t.Context(), group)
		if o, _ := offsets.Lookup(topic, 0); err != nil || o.At != 2 {
			t.Errorf("the group is at offset %d, want 2: %v", o.At, err)
		}
	})
}
