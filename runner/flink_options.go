package runner

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/host/flink"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// shippedJob is the content of job.json: all that a child needs, besides its own code and
// environment, to configure the job as it was submitted. Only the same program reads it.
type shippedJob struct {
	Flags      []ownFlag       `json:"flags"`
	Options    []shippedOption `json:"options"`
	Rewind     int             `json:"rewind"`
	Fresh      int             `json:"fresh"`
	AcceptLoss int64           `json:"accept_loss"`
}

// shippedOption keeps the layer of an option, which decides whether it overrides the job's code.
type shippedOption struct {
	Key   string       `json:"key"`
	Value string       `json:"value"`
	Layer config.Layer `json:"layer"`
}

// entries returns the options of one layer.
func (s *shippedJob) entries(layer config.Layer) []config.Entry {
	var es []config.Entry
	for _, o := range s.Options {
		if o.Layer == layer {
			es = append(es, config.Entry{Key: o.Key, Text: o.Value, Where: "at submit"})
		}
	}
	return es
}

// pathKeys are the options whose values are local paths, or may be.
var pathKeys = []string{
	config.CheckpointDir, config.SavepointDir, config.RestorePath, config.LSMDir, config.LocalCopyDir,
	config.BadRecordsDir,
	config.KafkaCA, config.KafkaCertificate, config.KafkaKey, config.KafkaPasswordFile, config.KafkaTokenFile, config.PostgresURLFile,
}

// clusterPath makes a local path absolute, because the cluster has another working directory. It
// returns a URL unchanged.
func clusterPath(path string) (string, error) {
	path = flink.LocalPath(path)
	if path == "" || path == config.MemoryDir || location.IsURL(path) || strings.HasPrefix(path, "/") {
		return path, nil
	}
	return filepath.Abs(path)
}

// accessKeys control access to the job's HTTP servers. A job on Flink has none, so they are never
// shipped, which keeps the token out of the jar.
var accessKeys = []string{
	config.HTTPAuthentication, config.HTTPToken, config.HTTPTokenFile, config.HTTPCertificate, config.HTTPKey, config.HTTPSavepointDirs, config.MetricsAddress,
}

// shippedOptions returns the options that a child cannot derive from the job's code. It refuses a
// flag that sets one of accessKeys.
func (j *job) shippedOptions() ([]shippedOption, error) {
	var options []shippedOption
	for _, v := range j.values.Values() {
		if slices.Contains(accessKeys, v.Key) {
			if v.Origin.Layer == config.Flag && v.Text != config.HTTPOff {
				return nil, fmt.Errorf("%s: a job on Flink serves no HTTP: remove %s, and use Flink's REST API and metric reporters", v.Origin, v.Key)
			}
			continue
		}
		o := shippedOption{Key: v.Key, Value: v.Text, Layer: v.Origin.Layer}
		if text := j.text(v.Key); text != "" { // v.Text hides secrets.
			o.Value = text
		} else if v.Text == "" && len(v.Specials) > 0 { // A special value has unset the option.
			o.Value = v.Specials[0].Text
		}
		if slices.Contains(pathKeys, cmp.Or(v.Template, v.Key)) {
			path, err := clusterPath(o.Value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", v.Key, err)
			}
			if v.Key == config.RestorePath && flink.IsSavepoint(path) {
				path = flink.WeirSavepoint(path)
			}
			if path != o.Value {
				o.Value, o.Layer = path, config.Flag // It must override a relative path in the code.
			}
		}
		if o.Layer != config.Default && o.Layer != config.Code {
			options = append(options, o)
		}
	}
	return options, nil
}

// checkText returns an error if JSON would alter a value.
func (s *shippedJob) checkText() error {
	values := slices.Clone(s.Flags)
	for _, o := range s.Options {
		values = append(values, ownFlag{o.Key, o.Value})
	}
	for _, v := range values {
		if !utf8.ValidString(v.Value) {
			return fmt.Errorf("the value of %s is not valid UTF-8, so it cannot be shipped: encode it as text", v.Name)
		}
	}
	return nil
}

var (
	secretFlagName = regexp.MustCompile(`(?i)(password|secret|token)$`)
	// passwordSetting matches a password in a connection string of PostgreSQL that is not a URL.
	passwordSetting = regexp.MustCompile(`(?i)password\s*=`)
)

// containsSecret reports whether a value has a URL or a connection string with a secret.
func containsSecret(value string) bool {
	return redact.Text(value) != value || passwordSetting.MatchString(value)
}

// checkSecrets returns an error for each secret that would go into the jar. settings holds the options for Flink.
func (s *shippedJob) checkSecrets(values *config.Set, settings map[string]string) error {
	var errs []error
	refuse := func(name, remedy string) {
		errs = append(errs, fmt.Errorf("%s has a secret, which anyone with access to the cluster or the jar could read: %s", name, remedy))
	}
	const withoutSecret = "remove the secret from the value, and give the credentials to the JobManagers and TaskManagers"
	for _, o := range s.Options {
		v := values.Value(o.Key)
		isSecret := v.Text == "***"
		if o.Key == config.PostgresURL { // A connection string is never shown, but it need not have a password.
			isSecret = redact.URL(o.Value) != o.Value
		}
		if !isSecret && !containsSecret(o.Value) {
			continue
		}
		remedy := withoutSecret
		if file := config.SecretFile(o.Key); file != "" {
			remedy = "remove it, and set " + file + " to a file that the JobManagers and TaskManagers have"
		}
		refuse(fmt.Sprintf("%s: %s", v.Origin, o.Key), remedy)
	}
	// Flink gets the savepoint directory even if the job's code sets it.
	setByCode := values.Value(config.SavepointDir).Origin.Layer == config.Code
	if setByCode && slices.ContainsFunc(slices.Collect(maps.Values(settings)), containsSecret) {
		refuse(config.SavepointDir, withoutSecret)
	}
	for _, f := range s.Flags {
		const fromFile = "let the job read it from a file on the cluster"
		isSwitch := f.Value == "" || f.Value == "true" || f.Value == "false"
		switch {
		case containsSecret(f.Value):
			refuse(dashes(f.Name), fromFile)
		case secretFlagName.MatchString(f.Name) && !isSwitch:
			refuse(dashes(f.Name), fromFile+"; if it is no secret, give the flag a name that does not end in password, secret or token")
		}
	}
	return errors.Join(errs...)
}

// passwordIsOnCluster reports whether the options name a Kafka user but no password. At submit, the
// password is then expected in the cluster's environment.
func passwordIsOnCluster(values *config.Set) bool {
	return values.IsSet(config.KafkaUsername) && !values.IsSet(config.KafkaPasswordFile) && values.Value(config.KafkaPassword).Origin.Layer == config.Default
}

// flinkWarnings returns messages about options that mean something else on Flink, or nothing.
func (j *job) flinkWarnings() []string {
	const noHTTP = "the job serves no HTTP; use Flink's REST API and metric reporters"
	ignoredKeys := [][2]string{
		{config.HTTPAddress, noHTTP},
		{config.StopTimeout, "a stop is limited by " + config.CheckpointTimeout},
		{config.Failover, "every failure restarts the whole job"},
		{config.LogFormat, "the job's log is a part of Flink's, so only the messages of this command have this format"},
	}
	for _, key := range accessKeys {
		ignoredKeys = append(ignoredKeys, [2]string{key, noHTTP})
	}
	var out []string
	for _, ignored := range ignoredKeys {
		if v := j.values.Value(ignored[0]); v.Origin.Layer != config.Default && v.Text != config.HTTPOff && v.Text != config.FailoverFull {
			out = append(out, fmt.Sprintf("%s: %s has no effect on Flink: %s", v.Origin, v.Key, ignored[1]))
		}
	}
	if passwordIsOnCluster(j.values) {
		out = append(out, fmt.Sprintf("%s is not set, so the job fails unless %s is set in the environment of the JobManagers and TaskManagers, which all jobs share; prefer to set %s to a file on these machines", config.KafkaPassword, config.Env(config.KafkaPassword), config.KafkaPasswordFile))
	}
	return out
}

// remoteJob converts the effective options for the master and the workers.
func (j *job) remoteJob(s *shippedJob, schemes []storage.Scheme) remote.Job {
	o := j.engineOptions()
	if j.values.Value(config.Parallelism).Origin.Layer == config.Default {
		o.Parallelism = 0 // Flink's default applies.
	}
	return remote.Job{
		Graph: j.graph, Parallelism: o.Parallelism, MaxParallelism: o.MaxParallelism, Checkpoint: o.Checkpoint,
		Restore: remote.Restore{
			Path: o.RestorePath, Claim: o.Claim, AllowNonRestoredState: o.AllowNonRestoredState,
			Rewind: s.Rewind > 0, Fresh: s.Fresh > 0, Nth: max(s.Rewind, s.Fresh), AcceptLoss: s.AcceptLoss,
		},
		BufferTimeout: o.BufferTimeout, WatermarkInterval: o.WatermarkInterval,
		LSM: j.text(config.StateBackend) == config.LSM, LSMDir: o.LSMDir, LSMMemory: o.LSMMemory, HeapMemory: o.HeapMemory,
		Schemes: schemes, ShareVertices: map[string]*bool{config.ShareAlways: new(true), config.ShareNever: new(false)}[j.text(config.ShareVertices)],
	}
}

// flinkSettings returns the options of Flink that follow from the job's options. The keys are the
// same in both systems.
func (j *job) flinkSettings() (map[string]string, error) {
	millis := func(d time.Duration) string { return fmt.Sprintf("%d ms", max(1, d.Milliseconds())) }
	attempts := func(n int) string {
		if n == checkpoint.Unlimited {
			n = math.MaxInt32
		}
		return itoa(n)
	}
	decimal := func(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }
	s := map[string]string{
		config.BufferTimeout: millis(j.duration(config.BufferTimeout)),
		// Weir's own timeout must expire first. JobPlan.java knows the factor.
		config.CheckpointTimeout: millis(3 * min(j.checkpoints().Timeout, math.MaxInt64/3)),
		config.RestartType:       config.RestartNone,
	}
	switch r := j.restarts().(type) {
	case checkpoint.FixedDelay:
		s[config.RestartType] = config.RestartFixed
		s[config.FixedAttempts] = attempts(r.Attempts)
		s[config.FixedDelay] = millis(r.Delay)
	case checkpoint.FailureRate:
		s[config.RestartType], s[config.RateMax] = config.RestartFailureRate, itoa(r.Max)
		s[config.RateInterval], s[config.RateDelay] = millis(r.Interval), millis(r.Delay)
	case checkpoint.ExponentialDelay:
		s[config.RestartType], s[config.BackoffAttempts] = config.RestartExponential, attempts(r.Attempts)
		s[config.BackoffInitial] = millis(r.Initial)
		s[config.BackoffMax] = millis(r.Max)
		s[config.BackoffReset] = millis(r.ResetAfter)
		// Flink refuses a multiplier of 1.
		s[config.BackoffMultiplier], s[config.BackoffJitter] = decimal(max(1.000001, r.Multiplier)), decimal(max(0, r.Jitter))
	}
	dir, err := clusterPath(j.text(config.SavepointDir))
	if dir != "" {
		key, value := flink.SavepointDirSetting(dir)
		s[key] = value
	}
	return s, err
}
