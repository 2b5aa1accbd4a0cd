// Package s3 stores checkpoints and savepoints in Amazon S3, or in an S3-compatible server that
// supports conditional writes:
//
//	runner.Main("page-latency", build, runner.WithStorage(s3.Storage()))
//
// URLs have the form s3://BUCKET/PATH. Credentials and region come from the usual AWS sources:
// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, ~/.aws, or the role of the machine or
// container. For another server, set AWS_ENDPOINT_URL or the endpoint parameter:
// s3://BUCKET/PATH?endpoint=https://minio.example:9000.
package s3

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"
	cloudaws "gocloud.dev/aws"
	"gocloud.dev/blob"
	"gocloud.dev/blob/s3blob"

	"github.com/weirstream/weir/internal/base/redact"
	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/storage/internal/bucket"
	"github.com/weirstream/weir/storage/internal/idleconn"
)

// Storage returns the scheme for s3://BUCKET/PATH URLs. The options are applied last and can
// override any client setting, for example the credentials.
//
// The URL parameters are region, endpoint, use_path_style (true by default if an endpoint is set),
// profile, role (an ARN to assume, with role_session_name, role_external_id, role_duration and
// web_identity_token_file), anonymous, dualstack, fips, request_checksum_calculation,
// response_checksum_validation, and for server-side encryption ssetype (AES256, aws:kms or
// aws:kms:dsse) and kmskeyid. There is no parameter for credentials, because URLs are logged.
// AWS_CA_BUNDLE names the certificates to trust. A request is tried ten times, unless AWS_MAX_ATTEMPTS
// or the profile's max_attempts sets another number.
func Storage(options ...func(*s3.Options)) storage.Scheme { return scheme{options} }

type scheme struct{ options []func(*s3.Options) }

// Schemes implements storage.Scheme.
func (scheme) Schemes() []string { return []string{"s3"} }

// Open implements storage.Scheme. It sends no request.
func (s scheme) Open(ctx context.Context, u *url.URL) (storage.Blobs, error) {
	conns := &idleconn.Dialer{}
	params := u.Query()
	options, err := takeEncryption(params)
	if err != nil {
		return nil, err
	}
	client, err := s.client(ctx, params, conns)
	if err != nil {
		return nil, err
	}
	o := client.Options()
	options.RequestChecksumCalculation = o.RequestChecksumCalculation
	b, err := s3blob.OpenBucket(ctx, client, u.Host, options)
	if err != nil {
		return nil, err
	}
	return bucket.New(bucket.Config{
		Bucket: b, Name: "s3://" + u.Host + u.Path, Path: strings.Trim(u.Path, "/"), Endpoint: endpointHost(o.BaseEndpoint),
		Multipart: multipartIn(client, u.Host, options), ClientParts: clientParts, Tag: etag,
		Altered: noChecksums, Classify: classify, Stale: stale(client, u.Host), Closers: []io.Closer{conns}, Reach: "the endpoint (?endpoint=, AWS_ENDPOINT_URL) or the region (?region=, AWS_REGION), or trust its certificate (AWS_CA_BUNDLE)",
	}), nil
}

// etag implements bucket.Config.Tag.
func etag(r *blob.Reader) string {
	var response s3.GetObjectOutput
	if !r.As(&response) {
		return ""
	}
	return aws.ToString(response.ETag)
}

// endpointHost returns the host of a custom endpoint. It returns "" for Amazon S3, where bucket
// names are globally unique.
func endpointHost(endpoint *string) string {
	if endpoint == nil {
		return ""
	}
	u, err := url.Parse(*endpoint)
	if err != nil {
		return ""
	}
	return u.Host
}

const defaultRegion = "us-east-1"

func (s scheme) client(ctx context.Context, params url.Values, conns *idleconn.Dialer) (*s3.Client, error) {
	endpoint := params.Get("endpoint")
	if e, err := url.Parse(endpoint); endpoint != "" && (err != nil || e.Host == "" || e.Scheme != "http" && e.Scheme != "https" || e.User != nil) {
		return nil, fmt.Errorf("endpoint %q is invalid: use the form https://minio.example:9000, without credentials", redact.URL(endpoint))
	}
	var pathStyle *bool
	if text := params.Get("use_path_style"); text != "" {
		style, err := strconv.ParseBool(text)
		if err != nil {
			return nil, fmt.Errorf("use_path_style %q is invalid: use true or false", text)
		}
		pathStyle = &style
	}
	params.Del("endpoint")
	params.Del("use_path_style")
	cfg, err := cloudaws.V2ConfigFromURLParams(ctx, params)
	if err != nil {
		return nil, fmt.Errorf("load the URL parameters and the AWS configuration (AWS_PROFILE, ~/.aws): %w", err)
	}
	cfg.HTTPClient, cfg.Logger = httpClient(cfg.HTTPClient, conns), logging.Nop{}
	own := func(o *s3.Options) {
		o.APIOptions = append(o.APIOptions, withGrace)
		if o.Retryer != nil {
			o.Retryer = extendRetries(ctx, o.Retryer, cfg)
		}
		if endpoint != "" {
			o.BaseEndpoint = aws.String(endpoint)
		}
		// V2ConfigFromURLParams forgets this parameter when it assumes a role.
		if strings.EqualFold(params.Get("request_checksum_calculation"), "when_required") {
			o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		}
		o.UsePathStyle = o.BaseEndpoint != nil
		if pathStyle != nil {
			o.UsePathStyle = *pathStyle
		}
		if o.Region == "" && o.BaseEndpoint != nil {
			o.Region = defaultRegion // Most S3-compatible servers accept any region.
		}
	}
	watch := func(o *s3.Options) {
		if o.HTTPClient != nil {
			o.HTTPClient = blobs.WatchedHTTP(o.HTTPClient.Do)
		}
	}
	client := s3.NewFromConfig(cfg, append(append([]func(*s3.Options){own}, s.options...), watch)...)
	if client.Options().Region == "" {
		return nil, fmt.Errorf("the region of the bucket is not known: set AWS_REGION, or add ?region=REGION to the URL: %w", storage.ErrFatal)
	}
	return client, nil
}

// httpClient returns a client whose requests time out if the server stops responding. It builds on
// the client of the AWS configuration, which holds the certificates of AWS_CA_BUNDLE or ca_bundle.
func httpClient(configured aws.HTTPClient, conns *idleconn.Dialer) *awshttp.BuildableClient {
	client, ok := configured.(*awshttp.BuildableClient)
	if !ok {
		client = awshttp.NewBuildableClient()
	}
	return client.WithTransportOptions(conns.Configure)
}

// stale returns the function that aborts unfinished multipart uploads.
func stale(client *s3.Client, bucket string) func(ctx context.Context, prefix string, before time.Time) (int, error) {
	return func(ctx context.Context, prefix string, before time.Time) (int, error) {
		aborted := 0
		pages := s3.NewListMultipartUploadsPaginator(client, &s3.ListMultipartUploadsInput{Bucket: &bucket, Prefix: &prefix})
		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			if err != nil {
				return aborted, err
			}
			for _, u := range page.Uploads {
				if u.Initiated == nil || !u.Initiated.Before(before) {
					continue
				}
				_, err := client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{Bucket: &bucket, Key: u.Key, UploadId: u.UploadId})
				if err != nil {
					return aborted, err
				}
				aborted++
			}
		}
		return aborted, nil
	}
}
