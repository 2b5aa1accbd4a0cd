package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/storage/file"
)

// sinkDir is a local directory in which the workers stage files that the master commits.
type sinkDir struct{ sink, path string }

// sinkDirs returns the directories as this process resolves them. A relative path may name another
// directory in each process.
func sinkDirs(g *graph.Graph) (dirs []sinkDir) {
	for _, n := range g.Nodes {
		factory, ok := n.Body.(graph.ConnectorFactory)
		if !ok {
			continue
		}
		if sink, ok := factory.Connector().(interface{ StagingDirs() []string }); ok {
			for _, path := range sink.StagingDirs() {
				dirs = append(dirs, sinkDir{n.ID, path})
			}
		}
	}
	return dirs
}

// witnessDir is the folder of a sinkDir that holds the witnesses, named _LINEAGE-ATTEMPT.
const witnessDir = "_witnesses"

// writeSinkWitness sets s.Sinks and writes it to every directory. The permissions are those of a
// sink's output, which are wider than those of a storage.
func (m *masterAttempt) writeSinkWitness(s *start) error {
	s.Sinks = witness{Name: fmt.Sprintf("%s/_%s-%d", witnessDir, s.Lineage, s.Attempt), Content: []byte(rand.Text())}
	for _, d := range sinkDirs(m.job.Graph) {
		err := os.MkdirAll(filepath.Join(d.path, witnessDir), 0o777)
		if err == nil {
			err = os.WriteFile(filepath.Join(d.path, s.Sinks.Name), s.Sinks.Content, 0o666)
		}
		if err != nil {
			return fmt.Errorf("sink %q: the master cannot write to the directory whose files it commits: %w; mount that directory on the JobManagers too", d.sink, err)
		}
	}
	return nil
}

// confirmSinkWitness fails unless this process shares every directory with the master.
func confirmSinkWitness(ctx context.Context, g *graph.Graph, s *start) error {
	for _, d := range sinkDirs(g) {
		if err := s.Sinks.confirm(ctx, file.New(d.path), fmt.Sprintf("sink %q: the directory", d.sink)); err != nil {
			return err
		}
	}
	return nil
}

// removeSinkWitnesses deletes the witnesses of this and all earlier attempts. An attempt that fails
// leaves its witness, because a worker that is still starting would take its absence for a fatal error.
func (m *masterAttempt) removeSinkWitnesses(s *start) {
	for _, d := range sinkDirs(m.job.Graph) {
		entries, err := os.ReadDir(filepath.Join(d.path, witnessDir))
		for _, e := range entries {
			number, ours := strings.CutPrefix(e.Name(), "_"+s.Lineage+"-")
			if attempt, invalid := strconv.ParseInt(number, 10, 64); !ours || invalid != nil || attempt > s.Attempt {
				continue
			}
			if failure := os.Remove(filepath.Join(d.path, witnessDir, e.Name())); !errors.Is(failure, fs.ErrNotExist) {
				err = errors.Join(err, failure)
			}
		}
		if err != nil {
			m.log.Warn("could not delete a temporary file", "in", d.path, "error", err)
		}
	}
}
