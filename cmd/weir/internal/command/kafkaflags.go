package command

import (
	"errors"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/jobcontext"
)

// kafkaFlags are the flags that describe the connection to Kafka.
type kafkaFlags struct {
	servers, configFile string
	// options are the values of -D.
	options []string
}

func (k *kafkaFlags) declare(f *flags) {
	f.text(&k.servers, "bootstrap-servers", "HOST:PORT,…", "Bootstrap brokers. Default: kafka.bootstrap.servers, or localhost:9092.")
	f.text(&k.configFile, "config", "FILE", "Read the kafka.* keys from this job configuration file.")
	f.StringArrayVarP(&k.options, "D", "D", nil, "")
	f.describe("D", "KEY=VALUE", "Set a kafka.* key. May be given several times.")
}

// settings combines the file, the environment and the flags in the same order as a
// job does. The result always has brokers.
func (k *kafkaFlags) settings(environ []string) (*jobcontext.Kafka, error) {
	var entries []config.Entry
	for _, option := range k.options {
		entry, err := config.ParseAssignment(option)
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	if k.servers != "" {
		entries = append(entries, config.Entry{Key: config.KafkaBrokers, Text: k.servers, Where: "--bootstrap-servers"})
	}
	values := config.New()
	var errs []error
	if k.configFile != "" {
		errs = append(errs, values.ReadFile(k.configFile))
	}
	errs = append(errs, values.Environ(environ), values.Apply(config.Flag, entries), values.SetDefault(config.KafkaBrokers, "localhost:9092"))
	settings, err := values.Kafka()
	return settings, errors.Join(append(errs, err)...)
}
