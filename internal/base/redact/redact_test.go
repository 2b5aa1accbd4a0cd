package redact

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

// examples maps a text to its redaction; "" means unchanged.
var examples = map[string]string{
	"s3://KEY:hush@bucket/weir":                            "s3://KEY:xxxxx@bucket/weir",
	"s3://KEY:12/hu+sh@bucket/weir":                        "s3://KEY:xxxxx@bucket/weir",
	`Get "http://u:h@u#s?h&@host:8081/x": EOF`:             `Get "http://u:xxxxx@host:8081/x": EOF`,
	"http://a:hush@one,http://b:hush@two":                  "http://a:xxxxx@one,http://b:xxxxx@two",
	"nats://hush@a:4222,tls://hush@b":                      "nats://xxxxx@a:4222,tls://xxxxx@b",
	"https://hush@host/a@b":                                "https://xxxxx@host/a@b",
	"s3://b?endpoint=https://u:hush@minio:9000&region=eu":  "s3://b?endpoint=https://u:xxxxx@minio:9000&region=eu",
	"s3://b?endpoint=https%3A%2F%2Fu%3Ahush%40minio":       "s3://b?endpoint=https%3A%2F%2Fu%3Axxxxx%40minio",
	"s3://b?endpoint=u:hush@minio":                         "s3://b?endpoint=u:xxxxx@minio",
	"s3://b?endpoint=https://minio?token=hush":             "s3://b?endpoint=https://minio?token=xxxxx",
	"https://h/c?sv=1&sig=hush%3D&se=2 failed":             "https://h/c?sv=1&sig=xxxxx&se=2 failed",
	"https://h?X-Amz-Signature=hush&X-Amz-Credential=hush": "https://h?X-Amz-Signature=xxxxx&X-Amz-Credential=xxxxx",
	"s3://b?secret_access_key=hush&access_key_id=hush":     "s3://b?secret_access_key=xxxxx&access_key_id=xxxxx",
	"AccountName=a;AccountKey=hush==":                      "AccountName=a;AccountKey=xxxxx",

	"hdfs://jane@namenode:8020/weir":                       "",
	"http://host:9000/bucket/a@b":                          "",
	"http://[::1]:9000/a@b":                                "",
	"s3://bucket/day=1/10:30@x":                            "",
	"s3://b?web_identity_token_file=/run/token&kmskeyid=1": "",
	"see http://host:9000 or write to ops@example.com":     "",
	"key=7 of operator a: 100%":                            "",
}

func TestText(t *testing.T) {
	t.Parallel()
	for in, want := range examples {
		if want == "" {
			want = in
		}
		if got := Text(in); got != want {
			t.Errorf("Text(%q) = %q, want %q", in, got, want)
		}
		quoted, err := json.Marshal(in)
		var got string
		if err != nil || json.Unmarshal([]byte(Text(string(quoted))), &got) != nil || got != want {
			t.Errorf("%s as JSON became %q, want %q", quoted, got, want)
		}
	}
}

func TestURL(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		`s3://KEY:hu "s\h@bucket`: "s3://KEY:xxxxx@bucket",
		"user:hush@minio:9000":    "user:xxxxx@minio:9000",
		"s3://b?password=hu sh":   "s3://b?password=xxxxx",
		"/var/lib/10:30@weir":     "/var/lib/10:30@weir",
		"localhost:8081":          "localhost:8081",
	} {
		if got := URL(in); got != want {
			t.Errorf("URL(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestError(t *testing.T) {
	t.Parallel()
	err := Error(fmt.Errorf("open http://u:hush@h: %w", io.EOF))
	if err.Error() != "open http://u:xxxxx@h: EOF" || !errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
	if Error(nil) != nil || Error(io.EOF) != io.EOF { //nolint:errorlint // The identity is what is tested.
		t.Error("an error without a secret was replaced")
	}
}

func TestLogger(t *testing.T) {
	t.Parallel()
	const secret = "http://u:hush@h"
	var out bytes.Buffer
	log := Logger(slog.New(slog.NewJSONHandler(&out, nil)))
	log.With("with", secret).WithGroup("g").Info(secret, "error", errors.New(secret), "list", []string{secret}, slog.Group("in", "url", secret), "numbers", []int{1})
	if got := out.String(); strings.Contains(got, "hush") || strings.Count(got, Mask) != 5 || !strings.Contains(got, `"numbers":[1]`) {
		t.Errorf("logged %s", got)
	}
	if Logger(log) != log {
		t.Error("a redacting logger was wrapped again")
	}
}

func FuzzText(f *testing.F) {
	for in := range examples {
		f.Add(in)
	}
	f.Fuzz(func(t *testing.T, s string) {
		URL(s)
		quoted, err := json.Marshal(s)
		if got := Text(string(quoted)); err != nil || !json.Valid([]byte(got)) {
			t.Errorf("%s became invalid JSON: %s", quoted, got)
		}
		u := url.URL{Scheme: "https", User: url.UserPassword("user", "hush"+url.QueryEscape(s)), Host: "host"}
		if got := Text("at " + u.String() + ": refused"); got != "at https://user:xxxxx@host: refused" {
			t.Errorf("%s became %s", &u, got)
		}
	})
}
