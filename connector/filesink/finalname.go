package filesink

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// maxIDBytes is the room that a final name reserves for the file's id, which usually has 32 bytes.
	maxIDBytes = 40
	// maxKeyBytes is the limit of S3, Google Cloud Storage and Azure for the name of an object.
	maxKeyBytes = 1024
	// maxAzureElements is the limit of an account with a hierarchical namespace.
	maxAzureElements = 61
	// escapeGrowth is the growth of a key for each character that the client writes like "__0x2f__".
	escapeGrowth = 7
)

// checkFinalName returns an error if the destination would refuse the files of a folder. The commit
// is too late to find that out, because every recovery repeats the commit.
func (d Destination) checkFinalName(folder, extension string) error {
	f := fileState{Folder: folder, ID: strings.Repeat("0", maxIDBytes), Extension: extension}
	if problem := d.nameProblem(f.finalName()); problem != "" {
		return fmt.Errorf("%s cannot hold files in the folder %s: %s", d, printable.Excerpt(folder), problem)
	}
	return nil
}

// escapes reports whether the storage would store a folder under another name, unless it is asked
// for verbatim names.
func (d Destination) escapes(folder string) bool {
	switch u, err := url.Parse(d.url); {
	case err != nil:
		return false
	case u.Scheme == "azblob":
		return strings.ContainsAny(u.Path+folder, storage.AzureEscaped)
	default:
		return u.Scheme == "hdfs" && strings.Contains(folder, "%")
	}
}

func (d Destination) nameProblem(name string) string {
	if d.scheme == nil {
		return localNameProblem(d.name, name)
	}
	u, err := url.Parse(d.url)
	if err != nil {
		return "" // Remote has reported the URL.
	}
	if u.Scheme == "hdfs" {
		for element := range strings.SplitSeq(name, "/") {
			if len(element)+2*strings.Count(element, ":") > maxElementBytes {
				return fmt.Sprintf("an element is longer than %d bytes, with 3 bytes for each \":\"; shorten it", maxElementBytes)
			}
		}
		return ""
	}
	key := strings.TrimPrefix(strings.Trim(u.Path, "/")+"/"+name, "/")
	if u.Scheme == "azblob" && strings.Count(key, "/") >= maxAzureElements {
		return fmt.Sprintf("their names would have more than %d elements; use fewer levels of folders", maxAzureElements)
	}
	if len(key)+strings.Count(key, "../")*escapeGrowth > maxKeyBytes {
		return fmt.Sprintf("their keys would be longer than %d bytes; shorten the folder or the destination", maxKeyBytes)
	}
	return ""
}

func localNameProblem(root, name string) string {
	if runtime.GOOS == "windows" && strings.ContainsAny(name, `<>:"|?*`) {
		return `Windows does not allow the characters <>:"|?* in a name; escape them, for example with url.QueryEscape`
	}
	_, err := os.Lstat(filepath.Join(root, filepath.FromSlash(name)))
	if errors.Is(err, syscall.ENAMETOOLONG) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EILSEQ) {
		return fmt.Sprintf("the file system refuses the path (%v); shorten or escape it", errors.Unwrap(err))
	}
	return ""
}
