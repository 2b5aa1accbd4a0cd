package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/jobcontext"
)

// The keys of the connection to Kafka. The names follow Kafka's clients.
const (
	KafkaBrokers      = "kafka.bootstrap.servers"
	KafkaClientID     = "kafka.client.id"
	KafkaProtocol     = "kafka.security.protocol"
	KafkaCA           = "kafka.ssl.ca.location"
	KafkaCertificate  = "kafka.ssl.certificate.location"
	KafkaKey          = "kafka.ssl.key.location"
	KafkaServerName   = "kafka.ssl.server-name"
	KafkaMechanism    = "kafka.sasl.mechanism"
	KafkaUsername     = "kafka.sasl.username"
	KafkaPassword     = "kafka.sasl.password"
	KafkaPasswordFile = "kafka.sasl.password-file"
	KafkaTokenFile    = "kafka.sasl.token-file"
	KafkaExtensions   = "kafka.sasl.oauthbearer.extensions"
	KafkaCompression  = "kafka.compression.type"
)

// KafkaSourceMemory is the key of the budget for fetched records.
const KafkaSourceMemory = "kafka.source.memory"

var kafkaOptions = []*Option{
	{Key: KafkaBrokers, Kind: brokers(), DefaultText: "localhost:9092",
		Help: "Brokers of the Kafka sources and sinks. kafka.Brokers in the code overrides the file and the environment."},
	{Key: KafkaClientID, Kind: text(), DefaultText: "kgo",
		Help: "The client id of the Kafka sources and sinks, by which brokers assign quotas. kgo.ClientID in the code overrides it."},
	{Key: KafkaProtocol, Kind: choice("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"), DefaultText: "derived from the other kafka.* keys",
		Help: "Whether connections use TLS (SSL) and authentication (SASL). If it is not set, any kafka.ssl.* key enables TLS and a mechanism enables SASL."},
	{Key: KafkaCA, Kind: text(), DefaultText: "the system's CA certificates",
		Help: "PEM file with the CA certificates that sign the brokers' certificates. It is read for each new connection."},
	{Key: KafkaCertificate, Kind: text(), DefaultText: "none",
		Help: "PEM file with the client's certificate. It is read for each new connection."},
	{Key: KafkaKey, Kind: text(), DefaultText: "the certificate's file",
		Help: "PEM file with the unencrypted private key of the client's certificate."},
	{Key: KafkaServerName, Kind: text(), DefaultText: "each broker's host",
		Help: "The host name to verify in the brokers' certificates."},
	{Key: KafkaMechanism, Kind: choice(jobcontext.Plain, jobcontext.ScramSHA256, jobcontext.ScramSHA512, jobcontext.OAuthBearer), DefaultText: "no authentication",
		Help: "The SASL mechanism. OAUTHBEARER needs a token file, the others a user name and a password."},
	{Key: KafkaUsername, Kind: text(), DefaultText: "none", Help: "The user name for PLAIN and SCRAM."},
	{Key: KafkaPassword, Kind: secret(), DefaultText: "none", Help: "The password for PLAIN and SCRAM. It is never logged or shown."},
	{Key: KafkaPasswordFile, Kind: text(), DefaultText: "none",
		Help: "File with the password, instead of kafka.sasl.password. It is read at each login."},
	{Key: KafkaTokenFile, Kind: text(), DefaultText: "none",
		Help: "File with the token for OAUTHBEARER. It is read at each login."},
	{Key: KafkaExtensions, Kind: extensions(), DefaultText: "none",
		Help: "SASL extensions that accompany the token of kafka.sasl.token-file or kafka.OAuthBearer, such as logicalCluster and identityPoolId for Confluent Cloud."},
	{Key: KafkaCompression, Kind: choice("none", "gzip", "snappy", "lz4", "zstd"), DefaultText: "snappy",
		Help: "The compression of the records that the Kafka sinks write. Azure Event Hubs needs none or gzip."},
	{Key: jobcontext.DecimalFormKey, Kind: choice(jobcontext.DecimalDigits, jobcontext.DecimalBase64), DefaultText: "the form of the restored state, or digits",
		Help: "What a string field of a row gets for a decimal in Debezium's JSON with a schema. Stored rows keep their form until they change."},
	{Key: KafkaSourceMemory, Kind: size(), DefaultText: "16 mb per CPU and at least 64 mb, but at most 1/16 of the available memory",
		Help: "Memory for the fetched and decompressed records of all Kafka sources and subtasks in the process. 0 selects the default."},
}

// brokers is a list of addresses. A list with credentials is invalid, and is hidden
// in the error.
func brokers() Kind {
	return Kind{
		Name: "addresses", Allowed: "a list of HOST:PORT, separated by commas",
		parse: func(text string) (any, error) {
			addresses, err := jobcontext.ParseBrokers(text)
			return strings.Join(addresses, ","), err
		},
		isSecret: func(text string) bool { return strings.Contains(text, "@") },
	}
}

// extensions is a list of SASL extensions. An invalid list is hidden in the error, because it may be a token.
func extensions() Kind {
	return Kind{
		Name: "pairs", Allowed: "a list of NAME=VALUE, separated by commas",
		parse: func(text string) (any, error) {
			_, err := parseExtensions(text)
			return text, err
		},
		isSecret: func(text string) bool {
			_, err := parseExtensions(text)
			return err != nil
		},
	}
}

// extension is a name and a value that RFC 7628 allows.
var extension = regexp.MustCompile(`^\s*([A-Za-z]+)\s*=\s*([!-~](?:[ -~]*[!-~])?)\s*$`)

func parseExtensions(text string) (map[string]string, error) {
	pairs := map[string]string{}
	for pair := range strings.SplitSeq(text, ",") {
		switch m := extension.FindStringSubmatch(pair); {
		case m == nil:
			return nil, fmt.Errorf("extension %d is not NAME=VALUE with a name of letters and a value of printable ASCII", len(pairs)+1)
		case m[1] == "auth":
			return nil, errors.New("the name auth is reserved for the token; set " + KafkaTokenFile)
		case pairs[m[1]] != "":
			return nil, fmt.Errorf("extension %d repeats a name", len(pairs)+1)
		default:
			pairs[m[1]] = m[2]
		}
	}
	return pairs, nil
}

// Kafka returns the settings for the Kafka connector. The error reports all keys that
// contradict each other or are missing. It opens no file.
func (s *Set) Kafka() (*jobcontext.Kafka, error) {
	get := func(key string) string { return Get[string](s, key) }
	k := &jobcontext.Kafka{
		CAFile: get(KafkaCA), CertificateFile: get(KafkaCertificate), KeyFile: get(KafkaKey), ServerName: get(KafkaServerName),
		Mechanism: get(KafkaMechanism), Username: get(KafkaUsername), PasswordFile: get(KafkaPasswordFile), TokenFile: get(KafkaTokenFile),
		Compression: get(KafkaCompression), ClientID: get(KafkaClientID),
	}
	if s.IsSet(KafkaExtensions) {
		k.Extensions, _ = parseExtensions(get(KafkaExtensions)) // The key's kind has checked them.
	}
	if s.IsSet(KafkaBrokers) {
		// Only the options of the runner set this key in the layer Code.
		layer := s.Value(KafkaBrokers).Origin.Layer
		k.Brokers, k.BrokersOverrideCode = strings.Split(get(KafkaBrokers), ","), layer == Code || layer == Flag
	}
	if password := get(KafkaPassword); password != "" {
		k.Password = func() string { return password }
	}
	protocol := get(KafkaProtocol)
	k.TLS = strings.HasSuffix(protocol, "SSL") || protocol == "" && k.CAFile+k.CertificateFile+k.ServerName != ""
	return k, s.checkKafka(k, protocol)
}

func (s *Set) checkKafka(k *jobcontext.Kafka, protocol string) error {
	var errs []error
	// require reports each of the keys that is set although the condition is false.
	require := func(condition bool, remedy string, keys ...string) {
		for _, key := range keys {
			if !condition && s.IsSet(key) {
				errs = append(errs, fmt.Errorf("%s: %s needs %s", s.Value(key).Origin, key, remedy))
			}
		}
	}
	usesSASL := strings.HasPrefix(protocol, "SASL")
	usesToken := k.Mechanism == jobcontext.OAuthBearer
	usesPassword := k.Mechanism != "" && !usesToken

	require(k.TLS, KafkaProtocol+" SSL or SASL_SSL", KafkaCA, KafkaCertificate, KafkaServerName)
	require(k.CertificateFile != "", KafkaCertificate, KafkaKey)
	require(usesSASL || protocol == "", KafkaProtocol+" SASL_SSL or SASL_PLAINTEXT", KafkaMechanism)
	require(!usesSASL || k.Mechanism != "", KafkaMechanism+"; if the job's code provides the login, use SSL or PLAINTEXT", KafkaProtocol)
	require(usesPassword, KafkaMechanism+" PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512", KafkaUsername, KafkaPassword, KafkaPasswordFile)
	require(usesToken, KafkaMechanism+" OAUTHBEARER", KafkaTokenFile)
	require(!usesPassword, KafkaMechanism+" OAUTHBEARER, or kafka.OAuthBearer in the code", KafkaExtensions)
	require(!usesToken || k.TokenFile != "", KafkaTokenFile, KafkaMechanism)
	require(!usesPassword || k.Username != "", KafkaUsername, KafkaMechanism)
	require(!usesPassword || (k.Password != nil) != (k.PasswordFile != ""), "exactly one of "+KafkaPassword+" and "+KafkaPasswordFile, KafkaMechanism)
	return errors.Join(errs...)
}
