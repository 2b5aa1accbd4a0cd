package location

import (
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/storage"
)

// ForJob validates the directories and the restore path of a job, and converts them in place to the form in which the
// ledger records them. It opens nothing. The opener knows the parameters of each bucket from these URLs, and is not nil
// even after an error.
func ForJob(schemes []storage.Scheme, c *checkpoint.Options, restorePath *string) (*Opener, error) {
	opener := NewOpener(schemes...)
	opener.WorldReadable = c.WorldReadable
	for _, option := range []struct {
		name  string
		value *string
	}{
		{"checkpoint directory", &c.Dir},
		{"savepoint directory", &c.SavepointDir},
		{"restore path", restorePath},
	} {
		if *option.value == "" || *option.value == checkpoint.Memory {
			continue
		}
		normalized, err := opener.Check(*option.value)
		if err != nil {
			return opener, fmt.Errorf("%s: %w", option.name, err)
		}
		*option.value = normalized
	}
	return opener, nil
}
