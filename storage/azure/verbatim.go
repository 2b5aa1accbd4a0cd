package azure

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"

	blobs "github.com/weirstream/weir/internal/storage"
)

// verbatimNames undoes the escapes of package azureblob in a request whose context asks for
// verbatim names. It must run before the request is signed.
type verbatimNames struct{}

// Do implements policy.Policy.
func (verbatimNames) Do(r *policy.Request) (*http.Response, error) {
	u := r.Raw().URL
	if blobs.VerbatimNames(r.Raw().Context()) {
		for _, c := range blobs.AzureEscaped {
			escape, encoded := fmt.Sprintf("__%#x__", c), url.QueryEscape(string(c))
			u.Path = strings.ReplaceAll(u.Path, escape, string(c))
			u.RawPath = strings.ReplaceAll(u.RawPath, escape, encoded)
			u.RawQuery = strings.ReplaceAll(u.RawQuery, escape, encoded) // The prefix of a listing.
		}
	}
	return r.Next()
}
