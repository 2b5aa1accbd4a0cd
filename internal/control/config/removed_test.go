package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRemovedKeyFailsInEveryLayer(t *testing.T) {
	for key, step := range removedKeys {
		if slices.Contains(New().names, key) {
			t.Errorf("%s is both an option and a removed key", key)
		}
		for origin, err := range map[string]error{
			"file weir.yaml:1":        New().ParseFile("weir.yaml", []byte(key+": true")),
			"environment " + Env(key): New().Environ([]string{Env(key) + "=true"}),
			"code":                    New().Apply(Code, []Entry{{Key: key, Text: "true"}}),
			"flag -D":                 New().Apply(Flag, []Entry{{Key: key, Text: "false", Where: "-D"}}),
		} {
			if want := origin + ": the key " + key + " has been removed: " + step; err == nil || err.Error() != want {
				t.Errorf("got %v, want %s", err, want)
			}
		}
		expect.NoError(t, New().Environ([]string{Env(key) + "="}))
	}
}

// The jobs of a cluster share its variables, and some of them may be built with a release that has the key.
func TestRemovedKeyAmongTheVariablesOfAClusterWarns(t *testing.T) {
	for key, step := range removedKeys {
		s := New()
		expect.NoError(t, s.ClusterEnviron([]string{Env(key) + "=true"}, nil, true))
		if warnings := s.Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0], step) {
			t.Errorf("the warnings for %s are %q", key, warnings)
		}
	}
}
