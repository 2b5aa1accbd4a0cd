package azure

import (
	"strings"

	azblob "github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"gocloud.dev/blob"

	"github.com/weirstream/weir/storage/internal/bucket"
)

// folderKey is the metadata by which an account with a hierarchical namespace
// (Data Lake Storage) marks a directory. Directories appear there as empty blobs, which Weir
// ignores. It deletes a directory with its last file, or later as stale if it stays empty.
const folderKey = "hdi_isfolder"

var directories = &bucket.Directories{
	BeforeList: func(as func(any) bool) error {
		var o *container.ListBlobsHierarchyOptions
		if as(&o) {
			o.Include.Metadata = true
		}
		return nil
	},
	Listed: func(o *blob.ListObject) bool {
		var item container.BlobItem
		return o.Size == 0 && o.As(&item) && isFolder(item.Metadata)
	},
	Opened: func(r *blob.Reader) bool {
		var response azblob.DownloadStreamResponse
		return r.Size() == 0 && r.As(&response) && isFolder(response.Metadata)
	},
	Described: func(a *blob.Attributes) bool {
		return a.Size == 0 && strings.EqualFold(a.Metadata[folderKey], "true")
	},
	NotEmpty: func(err error) bool { return bloberror.HasCode(err, "DirectoryIsNotEmpty", "DirectoryNotEmpty") },
}

// isFolder ignores the case of keys, which HTTP headers do not keep.
func isFolder(metadata map[string]*string) bool {
	for key, value := range metadata {
		if strings.EqualFold(key, folderKey) && value != nil && strings.EqualFold(*value, "true") {
			return true
		}
	}
	return false
}
