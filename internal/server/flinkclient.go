package server

import (
	"net/http"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/rest"
)

// newFailure returns a failure that both Weir's and Flink's client can read.
func newFailure(class string, err error) *rest.Failure {
	// The redaction of the response cannot find secrets in base64.
	throwable := serializedThrowable("weir."+class, redact.Message(err.Error()))
	return &rest.Failure{Class: class, StackTrace: err.Error(), SerializedThrowable: throwable}
}

// forClient returns st in a form that the sender of r accepts. Flink's client rejects an operation
// that has both a failure and a result, and then reports a parse error instead of the failure. It
// therefore gets only the failure, whose message names the savepoint if that is complete.
// That client also gets no members that Flink does not have.
func forClient(r *http.Request, st rest.TriggerStatus) rest.TriggerStatus {
	switch op := st.Operation; {
	case op == nil || !fromFlinkClient(r):
	case op.FailureCause != nil:
		st.Operation = &rest.Operation{FailureCause: op.FailureCause}
	default:
		st.Operation = &rest.Operation{Location: op.Location, CheckpointID: op.CheckpointID}
	}
	return st
}

// fromFlinkClient reports whether a GET request is from Flink's client. That client sends no
// User-Agent, closes each connection, and sends a Content-Type although the request has no body.
func fromFlinkClient(r *http.Request) bool {
	return r.UserAgent() == "" && r.Close && r.Header.Get("Content-Type") == "application/json; charset=UTF-8"
}
