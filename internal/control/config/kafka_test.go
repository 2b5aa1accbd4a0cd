package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// kafkaSet applies settings of the form KEY=VALUE, whose keys lack "kafka.".
func kafkaSet(t *testing.T, layer Layer, settings string) *Set {
	t.Helper()
	var entries []Entry
	for _, setting := range strings.Fields(settings) {
		key, text, _ := strings.Cut(setting, "=")
		entries = append(entries, Entry{Key: "kafka." + key, Text: text})
	}
	s := New()
	if err := s.Apply(layer, entries); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestKafkaSettings(t *testing.T) {
	for layer, overrides := range map[Layer]bool{File: false, Environment: false, Code: true, Flag: true} {
		k, err := kafkaSet(t, layer, "bootstrap.servers=SASL_SSL://a:1,b security.protocol=sasl_ssl sasl.mechanism=scram-sha-512 sasl.username=me sasl.password=hunter2").Kafka()
		if err != nil || !slices.Equal(k.Brokers, []string{"a:1", "b:9092"}) || k.BrokersOverrideCode != overrides ||
			!k.TLS || k.Mechanism != "SCRAM-SHA-512" || k.Username != "me" || k.Password() != "hunter2" {
			t.Errorf("%s: got %+v, %v", layer, k, err)
		}
	}
	for settings, want := range map[string]bool{
		"":                      false,
		"security.protocol=SSL": true,
		"ssl.ca.location=ca":    true,
		"sasl.mechanism=OAUTHBEARER sasl.token-file=t": false,
	} {
		if k, err := kafkaSet(t, File, settings).Kafka(); err != nil || k.TLS != want {
			t.Errorf("%q: got %+v, %v; want TLS %v", settings, k, err, want)
		}
	}
}

func TestKafkaSettingsThatContradictEachOther(t *testing.T) {
	const login = " sasl.mechanism=PLAIN sasl.username=me sasl.password=p"
	for _, test := range [][2]string{
		{"security.protocol=PLAINTEXT ssl.ca.location=ca", "kafka.ssl.ca.location needs kafka.security.protocol SSL"},
		{"ssl.key.location=key", "needs kafka.ssl.certificate.location"},
		{"security.protocol=SSL" + login, "needs kafka.security.protocol SASL_SSL"},
		{"security.protocol=SASL_SSL", "kafka.security.protocol needs kafka.sasl.mechanism"},
		{"sasl.password=p", "kafka.sasl.password needs kafka.sasl.mechanism"},
		{"sasl.token-file=t" + login, "needs kafka.sasl.mechanism OAUTHBEARER"},
		{"sasl.oauthbearer.extensions=a=b" + login, "needs kafka.sasl.mechanism OAUTHBEARER"},
		{"sasl.mechanism=OAUTHBEARER", "needs kafka.sasl.token-file"},
		{"sasl.mechanism=PLAIN sasl.password=p", "needs kafka.sasl.username"},
		{"sasl.mechanism=PLAIN sasl.username=me", "needs exactly one of"},
		{"sasl.password-file=f" + login, "needs exactly one of"},
	} {
		if _, err := kafkaSet(t, File, test[0]).Kafka(); err == nil || !strings.Contains(err.Error(), test[1]) {
			t.Errorf("%q: got %v, want %q", test[0], err, test[1])
		}
	}
}

func TestSecretsAreNotShown(t *testing.T) {
	s := kafkaSet(t, File, "sasl.password=hunter2")
	k, err := s.Kafka()
	v := s.Value(KafkaPassword)
	if v.Text != "***" {
		t.Errorf("the password is shown as %q", v.Text)
	}
	shown := []string{v.Display(), fmt.Sprintf("%+v %v", k, err)}
	for _, file := range []string{
		"kafka.bootstrap.servers: me:hunter2@a:9092",
		"kafka.sasl.password=hunter2", // The syntax of a Java properties file.
		"kafka.sasl.password:hunter2",
		"kafka.sasl.pasword: hunter2",
		"kafka.sasl.password: *hunter2",
		"kafka.sasl.password: [hunter2",
		`kafka.sasl.password: "hunter2`,
	} {
		err := New().ParseFile("weir.yaml", []byte(file))
		if err == nil {
			t.Fatalf("%q was accepted", file)
		}
		shown = append(shown, err.Error())
	}
	for _, text := range shown {
		if strings.Contains(text, "hunter2") {
			t.Errorf("a secret is shown: %s", text)
		}
	}
}

func TestOAuthExtensions(t *testing.T) {
	k, err := kafkaSet(t, File, "sasl.oauthbearer.extensions=logicalCluster=lkc-1,identityPoolId=a=b compression.type=GZIP").Kafka()
	if err != nil || fmt.Sprint(k.Extensions) != "map[identityPoolId:a=b logicalCluster:lkc-1]" || k.Compression != "gzip" {
		t.Errorf("got %+v, %v", k, err)
	}
	for _, text := range []string{"", "hunter2", "a=", "a=b,", "a_b=hunter2", "a=\x01hunter2", "auth=hunter2", "a=b, a=hunter2"} {
		if _, err := parseExtensions(text); err == nil || strings.Contains(err.Error(), "hunter2") || !extensions().isSecret(text) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func FuzzOAuthExtensions(f *testing.F) {
	f.Add("logicalCluster=lkc-1, identityPoolId = pool 2")
	f.Fuzz(func(t *testing.T, text string) {
		pairs, _ := parseExtensions(text)
		for name, value := range pairs {
			if name == "auth" || value == "" || strings.ContainsAny(name+value, ",\x01") {
				t.Errorf("%q gives the extension %q with the value %q", text, name, value)
			}
		}
	})
}
