package config

import (
	"slices"
	"strings"
)

// The values of ShareVertices.
const (
	ShareAuto   = "auto"
	ShareAlways = "always"
	ShareNever  = "never"
)

// A configuration file may be that of a Flink installation. Its keys for the cluster and
// the JVM are ignored with one warning. Keys that decide what a job computes or where its
// data goes, such as s3.endpoint, are not among them and remain errors.

// clusterNamespaces are the keys that are ignored together with every key below them.
var clusterNamespaces = []string{
	"akka", "blob", "classloader", "client", "cluster", "containerized", "env", "heartbeat",
	"high-availability", "historyserver", "io", "job-result-store", "jobmanager", "jobstore", "kubernetes",
	"metrics", "pekko", "process", "python", "query", "queryable-state", "resourcemanager", "rest", "security",
	"slot", "slotmanager", "sql-client", "sql-gateway", "table", "task", "taskmanager", "traces", "web", "yarn", "zookeeper",

	"execution.attached", "execution.shutdown-on-attached-exit", "execution.target",
	"execution.checkpointing.aligned-checkpoint-timeout", "execution.checkpointing.data-inline-threshold",
	"execution.checkpointing.local-backup", "execution.checkpointing.snapshot-compression",
	"execution.checkpointing.prefer-checkpoint-for-recovery",
	"execution.checkpointing.unaligned", "execution.checkpointing.write-buffer-size",
	"execution.state-recovery.from-local",
	"pipeline.classpaths", "pipeline.generic-types", "pipeline.jars", "pipeline.object-reuse",
	"state.backend.forst", "state.backend.local-recovery", "state.backend.rocksdb", "state.storage.fs",
}

// localRecoveryNamespaces are the cluster's keys for local recovery. They do not turn on the local copy,
// because the job may have no disk for it.
var localRecoveryNamespaces = []string{
	"execution.checkpointing.local-backup", "execution.state-recovery.from-local",
	"state.backend.local-recovery", "taskmanager.state.local",
}

// counterparts has the keys of Flink that a job sets in its code. Ignoring them would change where the job's
// snapshots are or what it computes, so they remain errors.
var counterparts = map[string]string{
	"pipeline.name": "the job's name is an argument of runner.Main, runner.Run or runner.Start",
	"pipeline.watermark-alignment.allow-unaligned-source-splits": "call AlignUnalignedSplits() " +
		"on the source's watermark strategy",
}

func inClusterNamespace(key string) bool { return inNamespace(clusterNamespaces, key) }

func isLocalRecoveryKey(key string) bool { return inNamespace(localRecoveryNamespaces, key) }

func inNamespace(namespaces []string, key string) bool {
	return slices.ContainsFunc(namespaces, func(space string) bool {
		rest, ok := strings.CutPrefix(key, space)
		return ok && (rest == "" || rest[0] == '.')
	})
}

// isClusterKey reports whether a key is for a Flink cluster, and neither an option, a
// likely misspelling of one, nor a removed key.
func (s *Set) isClusterKey(key string) bool {
	if _, removed := removedKeys[key]; removed {
		return false
	}
	const misspelled = 2 // edits
	return inClusterNamespace(key) && !slices.ContainsFunc(s.names, func(name string) bool {
		return inClusterNamespace(name) && editDistance(key, name) <= misspelled
	})
}

// withoutClusterKeys removes the keys of a Flink cluster from the entries of a file and
// warns about them.
func (s *Set) withoutClusterKeys(file string, entries []Entry) []Entry {
	var ignored []string
	entries = slices.DeleteFunc(entries, func(e Entry) bool {
		cluster := s.isClusterKey(e.Key)
		if cluster {
			ignored = append(ignored, e.Key)
		}
		return cluster
	})
	if len(ignored) > 0 {
		list := strings.Join(ignored, ", ")
		if slices.ContainsFunc(ignored, isLocalRecoveryKey) {
			list += "; the key for local recovery is " + LocalCopyDir
		}
		s.warnf("file %s: these keys configure a Flink cluster and have no effect here: %s", file, list)
	}
	return entries
}

// Special is a value outside the option's Kind to which Flink gives a special meaning.
type Special struct {
	// Text is the value, "0" or "-1". Any unit of a duration may follow it.
	Text string
	// Means is the value that is used instead; "" is the option's default.
	Means string
	// Note, if not "", is a warning about the difference from Flink.
	Note string
}

// special returns the special value that text spells, or nil.
func (o *Option) special(text string) *Special {
	if len(o.Specials) == 0 {
		return nil
	}
	number := ""
	if d, err := ParseDuration(text); err == nil && d == 0 {
		number = "0"
	} else if d, err := ParseDuration(strings.TrimPrefix(text, "-")); err == nil && d.Milliseconds() == 1 && text[0] == '-' {
		number = "-1"
	}
	if i := slices.IndexFunc(o.Specials, func(s Special) bool { return s.Text == number }); i >= 0 {
		return &o.Specials[i]
	}
	return nil
}

// resolveStorage applies Flink's checkpoint storage option. A configured checkpoint directory takes
// precedence over it.
func (s *Set) resolveStorage() {
	if v := s.values[CheckpointStorage]; v.Text == storageJobManager && !s.IsSet(CheckpointDir) {
		s.warnf("%s: checkpoint storage jobmanager keeps snapshots in memory, so they are lost when the process exits; set %s to keep them", v.Origin, CheckpointDir)
		s.replace(CheckpointDir, MemoryDir, v.Origin)
	}
}
