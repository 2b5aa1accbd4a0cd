package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// feed adds the input of a step. A file or a Kafka record holds the index of a record.
func (m *machine) feed(ctx context.Context, step int64) error {
	switch m.input {
	case "files":
		return m.feedFiles(step)
	case "topics":
		return m.feedTopic(ctx, step)
	}
	m.feedRecords(step)
	return nil
}

// feedRecords spreads the records of a step over -pace.
func (m *machine) feedRecords(step int64) {
	first, began := m.firstOf(step), time.Now()
	count := m.firstOf(step+1) - first
	if m.standby && step > 0 { // Some requests follow the clock, so the checkpoint must not lengthen the step.
		began = m.gate.opened
	}
	for done := int64(0); done < count; {
		done = count
		if m.pace > 0 {
			time.Sleep(max(m.pace/time.Duration(count), time.Millisecond))
			done = min(count, count*int64(time.Since(began))/int64(m.pace))
		}
		m.gate.allow(first + done)
	}
	m.gate.opened = time.Now()
}

// feedFiles adds a folder with a file for each record, and deletes it after -life steps. The files of a step are six
// hours newer than those before.
func (m *machine) feedFiles(step int64) error {
	folder := func(step int64) string { return m.inBucket(fmt.Sprintf("in/%06d", step)) }
	staged, written := filepath.Join(m.root, "staged"), time.Unix(1e9+step*6*3600, 0)
	if err := errors.Join(os.MkdirAll(staged, 0o700), os.MkdirAll(m.inBucket("in"), 0o700)); err != nil {
		return err
	}
	for i := m.firstOf(step); i < m.firstOf(step+1); i++ {
		name := fmt.Sprintf("%s/part-%d-%x.txt", staged, i, mix(uint64(i)))
		if err := os.WriteFile(name, fmt.Appendln(nil, i), 0o600); err != nil {
			return err
		}
		if err := os.Chtimes(name, written, written); err != nil {
			return err
		}
	}
	return errors.Join(os.Rename(staged, folder(step)), os.RemoveAll(folder(step-m.life)))
}

// feedTopic adds a topic, and deletes it after -life steps.
func (m *machine) feedTopic(ctx context.Context, step int64) error {
	topic := fmt.Sprint("in-", step)
	if _, err := m.broker.admin.CreateTopic(ctx, 4, 1, nil, topic); err != nil {
		return err
	}
	var records []*kgo.Record
	for i := m.firstOf(step); i < m.firstOf(step+1); i++ {
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i), Value: fmt.Append(nil, i)})
	}
	err := m.broker.client.ProduceSync(ctx, records...).FirstErr()
	m.broker.client.PurgeTopicsFromClient(topic)
	if err == nil && step >= m.life {
		_, err = m.broker.admin.DeleteTopic(ctx, fmt.Sprint("in-", step-m.life))
	}
	return err
}

// broker is an imitation of Kafka with the topic "out", and its clients.
type broker struct {
	cluster *kfake.Cluster
	client  *kgo.Client
	admin   *kadm.Client
}

func startBroker(port int) (*broker, error) {
	cluster, err := kfake.NewCluster(kfake.Ports(port), kfake.SeedTopics(1, "out"))
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		cluster.Close()
		return nil, err
	}
	return &broker{cluster: cluster, client: client, admin: kadm.NewClient(client)}, nil
}

func (b *broker) address() string { return b.cluster.ListenAddrs()[0] }

func (b *broker) close() {
	b.client.Close()
	b.cluster.Close()
}
