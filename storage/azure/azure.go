// Package azure stores checkpoints and savepoints in Azure Blob Storage:
//
//	runner.Main("page-latency", build, runner.WithStorage(azure.Storage()))
//
// URLs have the form azblob://CONTAINER/PATH. AZURE_STORAGE_ACCOUNT names the account. Credentials
// come from AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN, AZURE_STORAGE_CONNECTION_STRING, or Azure's
// default credential chain: AZURE_CLIENT_ID and related variables, a managed identity, or az login.
package azure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"gocloud.dev/blob/azureblob"

	blobs "github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/storage/internal/bucket"
	"github.com/weirstream/weir/storage/internal/idleconn"
)

// Storage returns the scheme for azblob://CONTAINER/PATH URLs. The options are applied last and can
// override any client setting.
//
// The URL parameters are storage_account, domain, protocol and localemu (true for an emulator on
// this machine). They take precedence over AZURE_STORAGE_ACCOUNT, AZURE_STORAGE_DOMAIN,
// AZURE_STORAGE_PROTOCOL and AZURE_STORAGE_IS_LOCAL_EMULATOR. There is no parameter for
// credentials, because URLs are logged.
func Storage(options ...func(*container.ClientOptions)) storage.Scheme { return scheme{options} }

type scheme struct {
	options []func(*container.ClientOptions)
}

// Schemes implements storage.Scheme.
func (scheme) Schemes() []string { return []string{"azblob"} }

// Open implements storage.Scheme. It sends no request.
func (s scheme) Open(ctx context.Context, u *url.URL) (storage.Blobs, error) {
	account := azureblob.NewDefaultServiceURLOptions()
	if err := override(account, u.Query()); err != nil {
		return nil, err
	}
	conns := &idleconn.Dialer{}
	client, err := s.client(account, u.Host, conns)
	if err != nil {
		return nil, err
	}
	b, err := azureblob.OpenBucket(ctx, client, nil)
	if err != nil {
		return nil, err
	}
	return bucket.New(bucket.Config{
		Bucket: b, Name: "azblob://" + u.Host + u.Path, Path: strings.Trim(u.Path, "/"), Endpoint: accountEndpoint(client.URL(), u.Host), Classify: classify, Closers: []io.Closer{conns},
		Directories: directories, Escaped: blobs.AzureEscaped, Multipart: multipartIn(client), ClientParts: clientParts, Tag: etag,
		Reach: "the account (?storage_account=, AZURE_STORAGE_ACCOUNT) or the domain (?domain=, AZURE_STORAGE_DOMAIN)",
	}), nil
}

// accountEndpoint returns the host and path of the account that holds the container. The result is
// part of the storage's identity in the ledger.
func accountEndpoint(containerURL, container string) string {
	u, err := url.Parse(containerURL)
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(u.Host+strings.TrimSuffix(u.Path, "/"+container), "/")
}

// isOfAccount reports whether a connection string with the given endpoint can belong to the
// account. A string with a shared access signature and a custom domain does not reveal its account,
// and is accepted.
func isOfAccount(connection, place, account string) bool {
	for setting := range strings.SplitSeq(connection, ";") {
		if name, ok := strings.CutPrefix(setting, "AccountName="); ok {
			return name == account
		}
	}
	return !strings.Contains(place, ".blob.") || strings.HasPrefix(place, account+".")
}

func override(o *azureblob.ServiceURLOptions, params url.Values) error {
	for name, values := range params {
		value := values[0]
		switch name {
		case "storage_account":
			o.AccountName = value
		case "domain":
			o.StorageDomain = value
		case "protocol":
			o.Protocol = value
		case "localemu":
			local, err := strconv.ParseBool(value)
			if err != nil {
				return fmt.Errorf("localemu %q is invalid: use true or false", value)
			}
			o.IsLocalEmulator = local
		default:
			return fmt.Errorf("unknown parameter %q: the parameters are storage_account, domain, protocol and localemu", name)
		}
	}
	return nil
}

func (s scheme) client(account *azureblob.ServiceURLOptions, name string, conns *idleconn.Dialer) (*container.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	conns.Configure(transport)
	o := &container.ClientOptions{}
	o.Transport = &http.Client{Transport: transport}
	for _, set := range s.options {
		set(o)
	}
	o.PerCallPolicies = append(slices.Clip(o.PerCallPolicies), verbatimNames{})
	if o.Transport != nil {
		o.Transport = blobs.WatchedHTTP(o.Transport.Do)
	}
	if account.AccountName == "" {
		return nil, fmt.Errorf("the storage account is not set: set AZURE_STORAGE_ACCOUNT, or add ?storage_account=NAME to the URL: %w", storage.ErrFatal)
	}
	key, connection := os.Getenv("AZURE_STORAGE_KEY"), os.Getenv("AZURE_STORAGE_CONNECTION_STRING")
	if connection == "" {
		connection = os.Getenv("AZURE_STORAGEBLOB_CONNECTIONSTRING")
	}
	if key == "" && account.SASToken == "" && connection != "" {
		client, err := container.NewClientFromConnectionString(connection, name, o)
		if err != nil {
			return nil, fmt.Errorf("AZURE_STORAGE_CONNECTION_STRING: %w: %w", storage.ErrFatal, err)
		}
		if at := accountEndpoint(client.URL(), name); !isOfAccount(connection, at, account.AccountName) {
			return nil, fmt.Errorf("AZURE_STORAGE_CONNECTION_STRING points to %s, not to the account %s: provide credentials for that account: %w", at, account.AccountName, storage.ErrFatal)
		}
		return client, nil
	}
	service, err := azureblob.NewServiceURL(account)
	if err != nil {
		return nil, err
	}
	where, err := url.JoinPath(string(service), name)
	switch {
	case err != nil:
		return nil, errors.New("the address of the account is not a valid URL: correct AZURE_STORAGE_DOMAIN") // the error may hold the token
	case key != "":
		shared, err := container.NewSharedKeyCredential(account.AccountName, key)
		if err != nil {
			return nil, fmt.Errorf("AZURE_STORAGE_KEY is not a valid key: %w: %w", storage.ErrFatal, err)
		}
		return container.NewClientWithSharedKeyCredential(where, shared, o)
	case account.SASToken != "":
		return container.NewClientWithNoCredential(where, o)
	}
	login, err := azidentity.NewDefaultAzureCredential(nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", noCredentials, storage.ErrFatal, err)
	}
	return container.NewClient(where, login, o)
}

const (
	noCredentials = "there are no credentials: set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, log in with az login, or run where an identity provides them"
	noPlainLogin  = "no key is set, and login tokens are not sent over http: set AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or use https"
	noContainer   = "the container does not exist: create it, or correct the name"
	accessDenied  = "access is denied: correct AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN, or give the identity the role Storage Blob Data Contributor"
)

// classify implements bucket.Config.Classify.
func classify(err error) (kind bucket.Kind, advice string) {
	var response *azcore.ResponseError
	if !errors.As(err, &response) {
		if failed := (*azidentity.AuthenticationFailedError)(nil); errors.As(err, &failed) || strings.Contains(err.Error(), "DefaultAzureCredential") {
			return bucket.NoCredentials, noCredentials
		}
		if strings.Contains(err.Error(), "not permitted for non-TLS") {
			return bucket.Fatal, noPlainLogin
		}
		return bucket.Transient, ""
	}
	switch bloberror.Code(response.ErrorCode) {
	case bloberror.ContainerNotFound:
		return bucket.Fatal, noContainer
	case bloberror.AuthenticationFailed, bloberror.InvalidAuthenticationInfo, bloberror.NoAuthenticationInformation, bloberror.AuthorizationFailure, bloberror.AuthorizationPermissionMismatch, bloberror.InsufficientAccountPermissions,
		bloberror.AuthorizationServiceMismatch, bloberror.AuthorizationResourceTypeMismatch:
		return bucket.Fatal, accessDenied
	case bloberror.BlobNotFound, bloberror.ResourceNotFound:
		return bucket.NotFound, ""
	case bloberror.BlobAlreadyExists, bloberror.ConditionNotMet, bloberror.TargetConditionNotMet:
		return bucket.Exists, ""
	}
	switch {
	case response.StatusCode == http.StatusPreconditionFailed:
		return bucket.Exists, ""
	case response.StatusCode == http.StatusNotFound && response.ErrorCode == "":
		return bucket.NotFound, ""
	case response.StatusCode == http.StatusForbidden && response.ErrorCode == "":
		return bucket.Fatal, accessDenied
	}
	return bucket.Transient, ""
}
