package config

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/jobcontext"
)

// SecretFile returns the key that names a file with the value of a secret key, or "".
func SecretFile(key string) string {
	return map[string]string{KafkaPassword: KafkaPasswordFile, PostgresURL: PostgresURLFile}[key]
}

// ClusterEnviron applies the variables of a Flink cluster. Call it after the job's own layers, of
// which the variables override only File. sinks holds the ids of the job's sinks. mayUseKafka is false
// only if the job certainly has no Kafka connector.
//
// All jobs of the cluster share the variables, so a variable that this job does not use is ignored
// with a warning. Only an invalid value of an option that applies to the job is an error.
func (s *Set) ClusterEnviron(environ, sinks []string, mayUseKafka bool) error {
	own := maps.Clone(s.values)
	var entries []Entry
	var errs []error
	for _, kv := range environ {
		name, text, _ := strings.Cut(kv, "=")
		if !strings.HasPrefix(name, "WEIR_") || text == "" {
			continue
		}
		o := s.variables[name]
		if reason := s.unusedOnCluster(name, o, sinks); reason != "" {
			s.warnIgnored(name, reason)
		} else if !mayUseKafka && strings.HasPrefix(o.Key, "kafka.") && !o.accepts(text) {
			s.warnIgnored(name, "its value is invalid, and this program has no Kafka connector")
		} else if layer := own[o.Key].Origin.Layer; layer == Default || layer == File {
			entries = append(entries, Entry{Key: spelling(o, name), Text: text, Where: name})
			errs = append(errs, s.checkVariable(o))
		}
	}
	errs = append(errs, s.Apply(Environment, entries))
	s.dropUnusedCredentials(own)
	return errors.Join(errs...)
}

func (o *Option) accepts(text string) bool {
	text = strings.TrimSpace(text)
	_, err := o.Kind.parse(text)
	return err == nil || o.special(text) != nil
}

func (s *Set) warnIgnored(variable, reason string) {
	s.warnf("the cluster's variable %s is ignored: %s", variable, reason)
}

// unusedOnCluster returns the reason why a variable cannot apply to the job, or "". o is the
// variable's option, or nil.
func (s *Set) unusedOnCluster(variable string, o *Option, sinks []string) string {
	switch {
	case o == nil:
		if key := removedKeyOf(variable); key != "" {
			return "its key has been removed: " + removedKeys[key]
		}
		if near := nearest(variable, slices.Sorted(maps.Keys(s.variables))); near != "" {
			return "this job has no such option; did you mean " + near + "?"
		}
		return "this job has no such option"
	case strings.HasPrefix(o.Key, "http.") || slices.Contains([]string{MetricsAddress, LogFormat, StopTimeout, Failover}, o.Key):
		return "the option has no effect on Flink"
	case strings.HasPrefix(o.Key, "restart-strategy.") || o.Key == Parallelism || o.Key == RuntimeMode || o.Key == ShareVertices,
		o.Template == BadRecordsDir && !s.IsSet(o.Key): // The directory adds a sink to the plan.
		return "the option must be set when the job is submitted"
	case o.Template == BadRecordsTable || o.Template == BadRecordsTopic:
		if !slices.ContainsFunc(sinks, func(id string) bool { return ForID(o.Template, id) == o.Key }) {
			return "this job has no sink with that id"
		}
	}
	return ""
}

// dropUnusedCredentials restores the job's own value of each key for which the cluster provides a
// part of a login that the job does not use. It keeps TLS if a protocol asks for TLS.
func (s *Set) dropUnusedCredentials(own map[string]Value) {
	fromCluster := func(key string) bool { return s.values[key].Origin != own[key].Origin }
	drop := func(condition bool, reason string, keys ...string) {
		for _, key := range keys {
			if condition && fromCluster(key) {
				s.warnIgnored(s.values[key].Origin.Where, reason)
				s.values[key] = own[key]
			}
		}
	}
	for _, secret := range []string{KafkaPassword, PostgresURL} {
		file := SecretFile(secret)
		drop(own[secret].parsed != nil, "the job sets "+secret, file)
		drop(s.IsSet(file), file+" is set", secret)
	}

	protocol := Get[string](s, KafkaProtocol)
	transport, usesSASL := strings.CutPrefix(protocol, "SASL_")
	drop(transport == "PLAINTEXT", "the job's protocol is "+protocol, KafkaCA, KafkaCertificate, KafkaServerName)
	drop(!s.IsSet(KafkaCertificate), "the job has no client certificate", KafkaKey)

	usesToken := func() bool { return Get[string](s, KafkaMechanism) == jobcontext.OAuthBearer }
	hasLogin := s.IsSet(KafkaUsername) && (s.IsSet(KafkaPassword) || s.IsSet(KafkaPasswordFile))
	if usesToken() {
		hasLogin = s.IsSet(KafkaTokenFile)
	}
	drop(protocol != "" && !usesSASL, "the job's protocol is "+protocol, KafkaMechanism)
	drop(!hasLogin, "the job has no credentials for that mechanism", KafkaMechanism)
	drop(!s.IsSet(KafkaMechanism) || usesToken(), "the job has no SASL mechanism that takes a password", KafkaUsername, KafkaPassword, KafkaPasswordFile)
	drop(!usesToken(), "the job's SASL mechanism is not "+jobcontext.OAuthBearer, KafkaTokenFile)
	drop(s.IsSet(KafkaMechanism) && !usesToken(), "the job's SASL mechanism is not "+jobcontext.OAuthBearer, KafkaExtensions)
	drop(protocol == "SASL_PLAINTEXT" && !s.IsSet(KafkaMechanism), "the job has no SASL mechanism", KafkaProtocol)
	origin := s.values[KafkaProtocol].Origin
	if usesSASL && !s.IsSet(KafkaMechanism) && fromCluster(KafkaProtocol) {
		s.warnf("the cluster's variable %s is %s, but the job has no SASL mechanism, so it uses %s", origin.Where, protocol, transport)
		s.replace(KafkaProtocol, transport, origin)
	}
}
