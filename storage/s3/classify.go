package s3

import (
	"errors"
	"net/http"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"github.com/weirstream/weir/storage/internal/bucket"
)

// fatal maps the codes of errors that retrying cannot fix to advice for the user.
var fatal = map[string]string{
	"NoSuchBucket":                       "the bucket does not exist: create it, or correct the name",
	"PermanentRedirect":                  otherRegion,
	"AuthorizationHeaderMalformed":       otherRegion,
	"IllegalLocationConstraintException": otherRegion,
	"InvalidAccessKeyId":                 unknownKey,
	"XAdminUserNotFound":                 unknownKey, // versitygw
	"SignatureDoesNotMatch":              "the secret key is wrong: correct AWS_SECRET_ACCESS_KEY or the profile",
	"InvalidToken":                       "the session token is wrong: correct AWS_SESSION_TOKEN or the profile",
	"AccessDenied":                       accessDenied,
	"Forbidden":                          accessDenied,
	"AllAccessDisabled":                  accessDenied,
	"AccountProblem":                     "the account is currently not allowed to use S3",
	"InvalidBucketName":                  "the bucket name is invalid",
	"KMS.NotFoundException":              "the KMS key does not exist in the region of the bucket: correct ?kmskeyid=",
	"KMS.DisabledException":              "the KMS key is disabled: enable it, or correct ?kmskeyid=",
	"NotImplemented":                     "the server does not support a required request (docs/reference/storages.md)",
}

const unknownKey = "the server does not know the access key: correct AWS_ACCESS_KEY_ID or the profile"

const otherRegion = "the bucket is in another region: set AWS_REGION, or add ?region=REGION to the URL"

const noCredentials = "there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile, or run where a role provides them"

const accessDenied = "access is denied: the credentials need s3:GetObject, s3:PutObject, s3:DeleteObject, s3:AbortMultipartUpload, " +
	"s3:ListBucket and s3:ListBucketMultipartUploads on the bucket; if its policy demands encryption, add ?ssetype= or ?kmskeyid= to the URL"

// classify implements bucket.Config.Classify.
func classify(err error) (kind bucket.Kind, advice string) {
	if advice := checksumAdvice(err); advice != "" {
		return bucket.Fatal, advice
	}
	var api smithy.APIError
	if errors.As(err, &api) {
		switch code := api.ErrorCode(); code {
		case "NoSuchKey", "NotFound":
			return bucket.NotFound, ""
		case "ExistingObjectIsDirectory", "ObjectParentIsFile":
			return bucket.NotFound, "" // versitygw, where keys are files
		case "PreconditionFailed":
			return bucket.Exists, ""
		case "ConditionalRequestConflict", "OperationAborted":
			return bucket.Conflict, ""
		default:
			if advice, ok := fatal[code]; ok {
				return bucket.Fatal, advice
			}
		}
	}
	var response *awshttp.ResponseError
	if !errors.As(err, &response) {
		if strings.Contains(err.Error(), "get credentials") {
			return bucket.NoCredentials, noCredentials
		}
		return bucket.Transient, ""
	}
	bare := api == nil || api.ErrorCode() == "" // For example, the response to a HEAD has no body with an error code.
	switch status := response.HTTPStatusCode(); {
	case status == http.StatusPreconditionFailed:
		return bucket.Exists, ""
	case status == http.StatusMovedPermanently:
		return bucket.Fatal, fatal["PermanentRedirect"]
	case status == http.StatusNotFound && bare:
		return bucket.NotFound, ""
	case (status == http.StatusForbidden || status == http.StatusUnauthorized) && bare:
		return bucket.Fatal, accessDenied
	}
	return bucket.Transient, ""
}
