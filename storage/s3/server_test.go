package s3

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// serveTLS starts a server whose certificate only AWS_CA_BUNDLE makes trusted, and
// returns the URL of a bucket on it.
func serveTLS(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewTLSServer(h)
	t.Cleanup(server.Close)
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CA_BUNDLE", bundle)
	return "s3://bucket?endpoint=" + server.URL
}

// verbatim is a server that stores the bodies of requests without decoding them.
func verbatim() http.HandlerFunc {
	var blobs sync.Map
	return func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch r.Method {
		case http.MethodPut:
			if _, taken := blobs.LoadOrStore(r.URL.Path, body); taken {
				w.WriteHeader(http.StatusPreconditionFailed)
			}
		case http.MethodGet:
			stored, _ := blobs.Load(r.URL.Path)
			_, _ = w.Write(stored.([]byte))
		}
	}
}

const withoutChecksums = "&request_checksum_calculation=when_required"

func TestCABundleIsTrusted(t *testing.T) {
	if err := storage.Probe(t.Context(), openWith(t, once(), serveTLS(t, verbatim())+withoutChecksums), "job"); err != nil {
		t.Error(err)
	}
}

func TestServerWithoutTrailingChecksums(t *testing.T) {
	rejecting := func(status int, code, message string) http.HandlerFunc {
		accept := verbatim()
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Amz-Trailer") == "" {
				accept(w, r)
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
		}
	}
	for name, server := range map[string]http.HandlerFunc{
		"stores the framing": verbatim(),
		"hash":               rejecting(400, "XAmzContentSHA256Mismatch", ""),
		"argument":           rejecting(400, "InvalidArgument", "x-amz-content-sha256 must be UNSIGNED-PAYLOAD or a valid sha256 value"),
		"length":             rejecting(411, "MissingContentLength", ""),
		"not implemented":    rejecting(501, "NotImplemented", "A header you provided implies functionality that is not implemented"),
	} {
		t.Run(name, func(t *testing.T) {
			where := serveTLS(t, server)
			err := storage.Probe(t.Context(), openWith(t, once(), where), "job")
			if !errors.Is(err, storage.ErrFatal) || !strings.Contains(err.Error(), withoutChecksums[1:]) || strings.Contains(err.Error(), "conditional") {
				t.Errorf("error %v, want advice on checksums", err)
			}
			if err := storage.Probe(t.Context(), openWith(t, once(), where+withoutChecksums), "job"); err != nil {
				t.Errorf("after following the advice: %v", err)
			}
		})
	}
}

func TestInvalidParametersAreRefusedWithoutTheirSecrets(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{
		"endpoint=http://127.0.0.1:1&ssetype=kms":               "aws:kms:dsse",
		"endpoint=http://127.0.0.1:1&ssetype=AES256&kmskeyid=k": "remove kmskeyid",
		"endpoint=http://key:hush@127.0.0.1:1":                  "key:xxxxx@",
		"endpoint=key:hush@127.0.0.1:1":                         "key:xxxxx@",
	} {
		_, err := withKey().Open(t.Context(), &url.URL{Scheme: "s3", Host: "bucket", RawQuery: query})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: error %v, want one with %q", query, err, want)
		}
	}
}

func TestRetriesAreReported(t *testing.T) {
	t.Parallel()
	quick := Storage(func(o *s3.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider("test", "testsecret", "")
		o.Retryer = retry.AddWithMaxBackoffDelay(o.Retryer, time.Nanosecond)
	})
	storagetest.ReportsRetries(t, func(server string) storage.Blobs { return openWith(t, quick, "s3://bucket?endpoint="+server) })
}
