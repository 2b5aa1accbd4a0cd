package config

import (
	"errors"
	"strings"
	"testing"
)

// onCluster applies a job's file and a cluster's variables, both given as words KEY=VALUE.
func onCluster(job, cluster string) (*Set, error) {
	s := New("parse", "out")
	var entries []Entry
	for word := range strings.FieldsSeq(job) {
		key, text, _ := strings.Cut(word, "=")
		entries = append(entries, Entry{Key: key, Text: text})
	}
	var environ []string
	for word := range strings.FieldsSeq(cluster) {
		key, text, _ := strings.Cut(word, "=")
		environ = append(environ, Env(key)+"="+text)
	}
	err := errors.Join(s.Apply(File, entries), s.ClusterEnviron(environ, []string{"out"}, true))
	_, kafkaErr := s.Kafka()
	return s, errors.Join(err, kafkaErr, s.CheckPostgres())
}

func TestClusterVariables(t *testing.T) {
	const login = "kafka.sasl.mechanism=PLAIN kafka.sasl.username=me "
	for _, tc := range []struct {
		job, cluster, key, want string
		warns                   bool
	}{
		{"", "kafka.sasl.password=hunter2", KafkaPassword, "", true},
		{login, "kafka.sasl.password=hunter2", KafkaPassword, "hunter2", false},
		{"", login + "kafka.sasl.password=hunter2", KafkaMechanism, "PLAIN", false},
		{login + "kafka.sasl.password-file=/p", "kafka.sasl.password=hunter2", KafkaPassword, "", true},
		{login + "kafka.sasl.password=own", "kafka.sasl.password-file=/p", KafkaPassword, "own", true},
		{"kafka.security.protocol=SSL", login + "kafka.sasl.password=hunter2", KafkaMechanism, "", true},
		{"kafka.security.protocol=PLAINTEXT", "kafka.ssl.certificate.location=/c kafka.ssl.key.location=/k", KafkaKey, "", true},
		{"", "kafka.security.protocol=SASL_SSL kafka.sasl.mechanism=PLAIN", KafkaProtocol, "SSL", true},
		{"kafka.security.protocol=SSL", "kafka.security.protocol=SASL_PLAINTEXT", KafkaProtocol, "SSL", true},
		{"postgres.url-file=/u", "postgres.url=hunter2", PostgresURL, "", true},
		{"postgres.url=own", "postgres.url-file=/u", PostgresURL, "own", true},
		{"", "bad-records.other.dir=/d bad-records.parse.dir=/d", "bad-records.parse.dir", "", true},
		{"", "bad-records.parse.topic=t", "bad-records.parse.topic", "", true},
		{"", "bad-records.out.topic=t", "bad-records.out.topic", "t", false},
		{"", "kafka.sasl.pasword=hunter2 http.token=é restart-strategy.type=new", RestartType, "", true},
	} {
		s, err := onCluster(tc.job, tc.cluster)
		warnings := strings.Join(s.Warnings(), "\n")
		if got := Get[string](s, tc.key); err != nil || got != tc.want || (warnings != "") != tc.warns || strings.Contains(warnings, "hunter2") {
			t.Errorf("%+v: got %q, %v; warnings: %s", tc, got, err, warnings)
		}
	}
	for job, cluster := range map[string]string{"": "log.level=loud", login: "kafka.sasl.token-file=/t", "kafka.ssl.ca.location=/c": "kafka.security.protocol=PLAINTEXT"} {
		if _, err := onCluster(job, cluster); err == nil {
			t.Errorf("the job %q accepts %q", job, cluster)
		}
	}
}

func TestNoCombinationOfCredentialsStopsAJobWithoutThem(t *testing.T) {
	keys := []string{KafkaCertificate, KafkaKey, KafkaUsername, KafkaPassword, KafkaPasswordFile, KafkaTokenFile}
	for _, protocol := range []string{"", "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
		for _, mechanism := range []string{"", "PLAIN", "OAUTHBEARER"} {
			for subset := range 1 << len(keys) {
				cluster := KafkaProtocol + "=" + protocol + " " + KafkaMechanism + "=" + mechanism
				for i, key := range keys {
					if subset>>i&1 != 0 {
						cluster += " " + key + "=x"
					}
				}
				s, err := onCluster("", cluster)
				if k, _ := s.Kafka(); err != nil || protocol != "" && k.TLS != strings.HasSuffix(protocol, "SSL") {
					t.Fatalf("%s: TLS is %t: %v", cluster, k.TLS, err)
				}
			}
		}
	}
}

func TestAnInvalidKafkaVariableStopsOnlyAJobWithKafka(t *testing.T) {
	for _, key := range []string{KafkaProtocol, KafkaMechanism, KafkaBrokers, KafkaSourceMemory} {
		environ := []string{Env(key) + "=a:b:c"}
		if New().ClusterEnviron(environ, nil, true) == nil {
			t.Errorf("a job with Kafka accepts %s", environ)
		}
		s := New()
		if err := s.ClusterEnviron(environ, nil, false); err != nil || len(s.Warnings()) != 1 {
			t.Errorf("%s without Kafka: %v; warnings: %q", environ, err, s.Warnings())
		}
	}
}
