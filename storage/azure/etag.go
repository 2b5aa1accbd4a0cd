package azure

import (
	azblob "github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"gocloud.dev/blob"
)

// etag implements bucket.Config.Tag.
func etag(r *blob.Reader) string {
	var response azblob.DownloadStreamResponse
	if !r.As(&response) || response.ETag == nil {
		return ""
	}
	return string(*response.ETag)
}
