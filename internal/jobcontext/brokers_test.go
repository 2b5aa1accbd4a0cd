package jobcontext

import (
	"slices"
	"strings"
	"testing"
)

func TestParseBrokers(t *testing.T) {
	for list, want := range map[string]string{
		"a:9092,b:9093":                        "a:9092 b:9093",
		" a:1 , b_2.example-x.com:2, ":         "a:1 b_2.example-x.com:2",
		"PLAINTEXT://a:9092,SASL_SSL://b:9093": "a:9092 b:9093",
		"a":                                    "a:9092",
		":9093":                                ":9093",
		"10.0.0.1:1,[::1]:2,[::1],::1":         "10.0.0.1:1 [::1]:2 [::1]:9092 [::1]:9092",
		"[fe80::1%eth0]:2":                     "[fe80::1%eth0]:2",
	} {
		if got, err := ParseBrokers(list); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v; want %s", list, got, err, want)
		}
	}
	if got, err := ParseBrokers("a:1,b:2", "c:3"); err != nil || !slices.Equal(got, []string{"a:1", "b:2", "c:3"}) {
		t.Errorf("two lists: got %q, %v", got, err)
	}
}

func TestMalformedBrokers(t *testing.T) {
	for list, want := range map[string]string{
		"":                     "is empty",
		" , ":                  "is empty",
		"a:9092;b:9092":        "separate addresses with commas",
		"a:9092 b:9092":        "is not a host name",
		"a:port":               `the port "port"`,
		"a:":                   `the port ""`,
		"a:0":                  `the port "0"`,
		"a:65536":              `the port "65536"`,
		"a:9092/topic":         `the port "9092/topic"`,
		"good:1,[::1":          `invalid broker address "[::1"`,
		"PLAINTEXT://":         "the host is missing",
		"https://a:9092":       "is not the name of a Kafka listener",
		"://a:9092":            "is not the name of a Kafka listener",
		"me:hunter2,x@a:9092":  "must not contain credentials",
		"SSL://me:hunter2@a:1": "must not contain credentials",
	} {
		_, err := ParseBrokers(list)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", list, err, want)
		}
	}
}

func FuzzParseBrokers(f *testing.F) {
	f.Add("PLAINTEXT://a:9092, b")
	f.Add("[fe80::1%eth0]:2,::1,:1")
	f.Fuzz(func(t *testing.T, list string) {
		addresses, err := ParseBrokers(list)
		if err != nil {
			return
		}
		if again, err := ParseBrokers(addresses...); err != nil || !slices.Equal(again, addresses) {
			t.Errorf("%q is %q, which parses as %q, %v", list, addresses, again, err)
		}
	})
}
