package s3

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"gocloud.dev/blob/s3blob"

	"github.com/weirstream/weir/storage/internal/bucket"
)

const (
	// maxParts is the limit of S3.
	maxParts = 10_000
	// clientParts is what the SDK's uploader holds: three parts in flight, the next one, and the first.
	clientParts = 5
)

// multipart implements bucket.Multipart with the requests that the SDK's uploader sends.
type multipart struct {
	client      *s3.Client
	bucket, key *string
	checksum    types.ChecksumAlgorithm
	encryption  types.ServerSideEncryption
	kmsKey      *string
	id          *string

	mu    sync.Mutex
	parts []types.CompletedPart
}

func multipartIn(client *s3.Client, name string, o *s3blob.Options) func(key string) bucket.Multipart {
	return func(key string) bucket.Multipart {
		m := &multipart{client: client, bucket: &name, key: &key, encryption: o.EncryptionType}
		if o.KMSEncryptionID != "" {
			m.kmsKey = &o.KMSEncryptionID
		}
		if o.RequestChecksumCalculation != aws.RequestChecksumCalculationWhenRequired {
			m.checksum = types.ChecksumAlgorithmCrc32
		}
		return m
	}
}

func (m *multipart) PutWhole(ctx context.Context, data []byte) error {
	_, err := m.client.PutObject(ctx, &s3.PutObjectInput{
		Bucket: m.bucket, Key: m.key, ContentType: aws.String(bucket.ContentType), Body: bytes.NewReader(data),
		ChecksumAlgorithm: m.checksum, ServerSideEncryption: m.encryption, SSEKMSKeyId: m.kmsKey,
	})
	return err
}

func (m *multipart) Begin(ctx context.Context) error {
	out, err := m.client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{
		Bucket: m.bucket, Key: m.key, ContentType: aws.String(bucket.ContentType),
		ChecksumAlgorithm: m.checksum, ServerSideEncryption: m.encryption, SSEKMSKeyId: m.kmsKey,
	})
	if err == nil {
		m.id = out.UploadId
	}
	return err
}

func (m *multipart) PutPart(ctx context.Context, number int, data []byte) error {
	if number > maxParts {
		return fmt.Errorf("the file needs more than the %d parts that S3 allows: raise the parallelism, or write smaller files", maxParts)
	}
	n := aws.Int32(int32(number))
	out, err := m.client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: m.bucket, Key: m.key, UploadId: m.id, PartNumber: n, Body: bytes.NewReader(data), ChecksumAlgorithm: m.checksum,
	})
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.parts = append(m.parts, types.CompletedPart{
		PartNumber: n, ETag: out.ETag, ChecksumCRC32: out.ChecksumCRC32, ChecksumCRC32C: out.ChecksumCRC32C,
		ChecksumCRC64NVME: out.ChecksumCRC64NVME, ChecksumSHA1: out.ChecksumSHA1, ChecksumSHA256: out.ChecksumSHA256,
	})
	return nil
}

func (m *multipart) Complete(ctx context.Context, _ int) error {
	slices.SortFunc(m.parts, func(a, b types.CompletedPart) int { return cmp.Compare(*a.PartNumber, *b.PartNumber) })
	_, err := m.client.CompleteMultipartUpload(ctx, &s3.CompleteMultipartUploadInput{
		Bucket: m.bucket, Key: m.key, UploadId: m.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: m.parts},
	})
	return err
}

// Abort relies on withGrace. If it fails too, a later start removes the upload as stale.
func (m *multipart) Abort(ctx context.Context) {
	_, _ = m.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: m.bucket, Key: m.key, UploadId: m.id})
}
