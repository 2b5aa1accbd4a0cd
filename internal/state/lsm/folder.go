package lsm

import (
	"log/slog"
	"os"

	"github.com/weirstream/weir/internal/storage/localdisk"
)

// folderPrefix starts the names of the folders. It is distinctive because the root may also hold the user's files.
const folderPrefix = "weir-lsm-state-"

// claimFolder removes the folders that killed processes left in root, and claims a new folder there.
func claimFolder(root string, log *slog.Logger) (*localdisk.Folder, error) {
	if err := os.MkdirAll(root, 0o755); err != nil {
		return nil, err
	}
	if err := localdisk.CheckPrivate(root); err != nil {
		return nil, err
	}
	kind := localdisk.Kind{Root: root, Name: folderPrefix + "*", Staging: "weir-lsm-temp-*", Perm: 0o700}
	f := localdisk.NewFolder(kind)
	for _, old := range f.Abandoned() {
		// Another user could replace a folder of theirs with a link while it is being removed.
		if info, err := os.Lstat(old); err != nil || !localdisk.IsOwn(info) {
			continue
		}
		log.Info("removing local state left by an earlier process", "dir", old)
		if err := f.RemoveSibling(old); err != nil {
			log.Warn("cannot remove local state left by an earlier process", "dir", old, "error", err)
		}
	}
	return f, f.Claim()
}
