package s3

import (
	"fmt"
	"net/url"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"gocloud.dev/blob/s3blob"
)

// takeEncryption removes the parameters of server-side encryption from params and
// returns them as options.
func takeEncryption(params url.Values) (*s3blob.Options, error) {
	o := &s3blob.Options{EncryptionType: types.ServerSideEncryption(params.Get("ssetype")), KMSEncryptionID: params.Get("kmskeyid")}
	params.Del("ssetype")
	params.Del("kmskeyid")
	switch o.EncryptionType {
	case "":
		if o.KMSEncryptionID != "" {
			o.EncryptionType = types.ServerSideEncryptionAwsKms
		}
	case types.ServerSideEncryptionAes256:
		if o.KMSEncryptionID != "" {
			return nil, fmt.Errorf("ssetype %s uses no KMS key: remove kmskeyid, or set ssetype=aws:kms", o.EncryptionType)
		}
	case types.ServerSideEncryptionAwsKms, types.ServerSideEncryptionAwsKmsDsse:
	default:
		return nil, fmt.Errorf("ssetype %q is invalid: use AES256, aws:kms or aws:kms:dsse", o.EncryptionType)
	}
	return o, nil
}
