package server

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/rest"
)

func TestSerializedFailureContainsNoSecrets(t *testing.T) {
	t.Parallel()
	got := string(failure(errors.New("write https://user:hush@minio/x: denied")).SerializedThrowable)
	if strings.Contains(got, "hush") || !strings.Contains(got, "weir.error: write https://user:xxxxx@minio/x: denied\n") {
		t.Errorf("got %q", got)
	}
}

func TestOnlyFlinkClientGetsFailureWithoutResult(t *testing.T) {
	t.Parallel()
	both := rest.Operation{Location: "/sp/3", FailureCause: &rest.Failure{Class: rest.ClassUncommitted}}
	success := rest.Operation{Location: "/sp/3"}
	for _, c := range []struct {
		agent    string
		op, want rest.Operation
	}{
		{"", both, rest.Operation{FailureCause: both.FailureCause}},
		{"", success, success},
		{"", rest.Operation{Location: "/sp/3", Published: &rest.Published{}}, success},
		{"curl", both, both},
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Close = true
		r.Header.Set("Content-Type", "application/json; charset=UTF-8")
		r.Header.Set("User-Agent", c.agent)
		stored := c.op
		if got := *forClient(r, rest.TriggerStatus{Operation: &stored}).Operation; got != c.want || stored != c.op {
			t.Errorf("agent %q: got %+v, want %+v; the stored result is %+v", c.agent, got, c.want, stored)
		}
	}
}
