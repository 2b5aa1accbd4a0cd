package azure

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/to"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/weirstream/weir/storage/internal/bucket"
)

// clientParts is what the SDK's uploader holds: a buffer for each of its three requests.
const clientParts = 3

// multipart implements bucket.Multipart with the blocks of a block blob.
type multipart struct {
	client  *blockblob.Client
	headers *blob.HTTPHeaders
	// upload keeps the blocks apart from those of other uploads to the same blob.
	upload string
}

func multipartIn(client *container.Client) func(key string) bucket.Multipart {
	return func(key string) bucket.Multipart {
		return multipart{client.NewBlockBlobClient(key), &blob.HTTPHeaders{BlobContentType: to.Ptr(bucket.ContentType)}, rand.Text()}
	}
}

// blockID returns an id of 64 bytes, like the SDK's uploader. Azure refuses a block if an interrupted upload has left
// ids of another length.
func (m multipart) blockID(number int) string {
	return base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%56.56s%08d", m.upload, number))
}

func (m multipart) PutWhole(ctx context.Context, data []byte) error {
	_, err := m.client.Upload(ctx, streaming.NopCloser(bytes.NewReader(data)), &blockblob.UploadOptions{HTTPHeaders: m.headers})
	return err
}

// Begin does nothing, because blocks need no preparation.
func (multipart) Begin(context.Context) error { return nil }

func (m multipart) PutPart(ctx context.Context, number int, data []byte) error {
	_, err := m.client.StageBlock(ctx, m.blockID(number), streaming.NopCloser(bytes.NewReader(data)), nil)
	return err
}

func (m multipart) Complete(ctx context.Context, parts int) error {
	ids := make([]string, parts)
	for i := range ids {
		ids[i] = m.blockID(i + 1)
	}
	_, err := m.client.CommitBlockList(ctx, ids, &blockblob.CommitBlockListOptions{HTTPHeaders: m.headers})
	return err
}

// Abort does nothing, because Azure discards uncommitted blocks after a week.
func (multipart) Abort(context.Context) {}
