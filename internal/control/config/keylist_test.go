package config_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/testutil/goldenlist"
)

// TestListedKeys checks the configuration keys, their environment variables, their values and their defaults.
func TestListedKeys(t *testing.T) {
	for _, line := range goldenlist.Lines(t, "keys.txt") {
		setting, effect, _ := strings.Cut(line, "->")
		key, value, _ := strings.Cut(strings.TrimSpace(setting), "=")
		wantKey, want, _ := strings.Cut(strings.TrimSpace(effect), "=")
		check := func(how string, s *config.Set, err error) {
			s.Resolve()
			if got := s.Value(wantKey).Text; err != nil || got != want {
				t.Errorf("%s, %s: got %q, %v", line, how, got, err)
			}
		}
		if key == "" {
			check("by default", config.New("my-map"), nil)
			continue
		}
		s := config.New("my-map")
		check("as a key", s, s.Apply(config.Flag, []config.Entry{{Key: key, Text: value}}))

		// The name is derived here, so that a change to config.Env fails the test.
		variable := "WEIR_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
		s = config.New("my-map")
		check("as "+variable, s, s.Environ([]string{variable + "=" + value}))
	}
}
