package flink

import (
	"fmt"
	"slices"
)

// checkVersion refuses a version of Flink that is too old, and warns of a version that is not
// tested. Compatibility.java has the same range, and checks the internals of the running version.
func (c Client) checkVersion(version string, warn func(string)) error {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	switch release := []int{major, minor}; {
	case err != nil || slices.Compare(release, []int{2, 3}) > 0:
		warn(fmt.Sprintf("the cluster runs Flink %s, but Weir is tested only on Flink 1.20 and 2.0 to 2.3; the job starts if that version has the internals that Weir needs", version))
	case slices.Compare(release, []int{1, 20}) < 0:
		return fmt.Errorf("the cluster at %s runs Flink %s, but this version of Weir needs Flink 1.20 or newer: upgrade the cluster", c.Address(), version)
	}
	return nil
}
