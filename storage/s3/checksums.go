package s3

import (
	"errors"
	"net/http"
	"regexp"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
)

const (
	disableChecksums = "add ?request_checksum_calculation=when_required to the URL, or set AWS_REQUEST_CHECKSUM_CALCULATION=when_required"
	// noChecksums is also the advice for a server that accepts an upload and stores
	// its aws-chunked framing as content.
	noChecksums = "the server does not support the trailing checksums that the AWS SDK adds to uploads: " + disableChecksums
)

var aboutChecksums = regexp.MustCompile(`(?i)checksum|trailer|trailing|chunked|streaming-|content-?sha256|MissingContentLength`)

// checksumAdvice returns advice if the server may have rejected a request for its
// checksum, and "" otherwise. Over HTTPS the SDK sends the checksum after the body.
func checksumAdvice(err error) string {
	var response *awshttp.ResponseError
	var api smithy.APIError
	if !errors.As(err, &response) || !errors.As(err, &api) || response.Response == nil || response.Response.Request == nil {
		return ""
	}
	sent := response.Response.Request.Header
	trailing := sent.Get("X-Amz-Trailer") != ""
	if !trailing && sent.Get("X-Amz-Checksum-Crc32") == "" {
		return ""
	}
	status, code := response.HTTPStatusCode(), api.ErrorCode()
	rejected := status == http.StatusBadRequest || status == http.StatusLengthRequired || status == http.StatusNotImplemented
	corrupted := code == "BadDigest" || code == "XAmzContentChecksumMismatch" // The server has understood the checksum.
	switch {
	case rejected && !corrupted && aboutChecksums.MatchString(code+" "+api.ErrorMessage()):
		return noChecksums
	case trailing && (code == "NotImplemented" || code == "SignatureDoesNotMatch"):
		return fatal[code] + "; a server that does not support trailing checksums answers the same: then " + disableChecksums
	}
	return ""
}
