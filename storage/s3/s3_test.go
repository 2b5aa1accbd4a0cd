package s3

import (
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/storage/internal/idleconn"
)

// withKey returns a storage with the credentials of scripts/s3/s3.sh.
func withKey() storage.Scheme {
	return Storage(func(o *s3.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider("test", "testsecret", "")
	})
}

// once is like withKey, but disables retries.
func once() storage.Scheme {
	return Storage(func(o *s3.Options) {
		o.Credentials, o.Retryer = credentials.NewStaticCredentialsProvider("test", "testsecret", ""), aws.NopRetryer{}
	})
}

func open(t *testing.T, where string) storage.Blobs {
	t.Helper()
	return openWith(t, withKey(), where)
}

func openWith(t *testing.T, s storage.Scheme, where string) storage.Blobs {
	t.Helper()
	u, err := url.Parse(where)
	if err != nil {
		t.Fatal(err)
	}
	b, err := s.Open(t.Context(), u)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// below adds a path to a URL.
func below(where, path string) string { return strings.Replace(where, "?", path+"?", 1) }

func TestParameters(t *testing.T) {
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	for query, want := range map[string]string{
		"endpoint=ftp://x":                      "https://minio.example:9000",
		"endpoint=https://key:secret@x":         "https://minio.example:9000",
		"endpoint=http://x&use_path_style=maye": "true or false",
		"regoin=eu-west-1":                      "regoin",
		"":                                      "AWS_REGION",
	} {
		_, err := withKey().Open(t.Context(), &url.URL{Scheme: "s3", Host: "bucket", RawQuery: query})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want an error that mentions %s", query, err, want)
		}
	}
	for query, want := range map[string]string{
		"region=eu-west-1":                                     "eu-west-1 false ",
		"endpoint=http://127.0.0.1:9000":                       "us-east-1 true 127.0.0.1:9000",
		"endpoint=http://h:1&use_path_style=false&region=eu-1": "eu-1 false h:1",
		"region=eu-west-1&use_path_style=true&anonymous=true":  "eu-west-1 true ",
	} {
		params, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		c, err := scheme{}.client(t.Context(), params, &idleconn.Dialer{})
		if err != nil {
			t.Fatal(err)
		}
		o := c.Options()
		if got := fmt.Sprint(o.Region, " ", o.UsePathStyle, " ", endpointHost(o.BaseEndpoint)); got != want {
			t.Errorf("%q: %q, want %q", query, got, want)
		}
	}
	t.Setenv("AWS_ENDPOINT_URL", "http://env:9000")
	c, err := scheme{}.client(t.Context(), url.Values{}, &idleconn.Dialer{})
	if err != nil {
		t.Fatal(err)
	}
	if o := c.Options(); !o.UsePathStyle || endpointHost(o.BaseEndpoint) != "env:9000" {
		t.Errorf("the endpoint of the environment is not used: %v, path style %t", o.BaseEndpoint, o.UsePathStyle)
	}
}
