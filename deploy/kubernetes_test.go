package deploy

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// eachLineWith calls check for each line of a manifest that sets a key, with its indentation and the next line.
func eachLineWith(t *testing.T, key string, check func(path, indent, next string)) {
	t.Helper()
	paths, err := filepath.Glob("kubernetes/*.yaml")
	expect.NoError(t, err)
	pattern := regexp.MustCompile(`(?m)^( *)` + key + `: .*\n(.*)`)
	found := false
	for _, path := range paths {
		for _, match := range pattern.FindAllStringSubmatch(read(t, path), -1) {
			check(path, match[1], match[2])
			found = true
		}
	}
	if !found {
		t.Errorf("no manifest has the key %s", key)
	}
}

// In a cloud, the default storage class is a slow network disk, or does not exist.
func TestEachClaimOffersAStorageClass(t *testing.T) {
	eachLineWith(t, "accessModes", func(path, indent, next string) {
		if !strings.HasPrefix(next, indent+"# storageClassName: ") {
			t.Errorf("%s has a claim without a commented storageClassName", path)
		}
	})
}

// Without the policy, the kubelet visits every file of a volume at each mount.
func TestNoPodChangesTheGroupOfEveryFile(t *testing.T) {
	eachLineWith(t, "fsGroup", func(path, indent, next string) {
		if !strings.HasPrefix(next, indent+"fsGroupChangePolicy: OnRootMismatch") {
			t.Errorf("%s has an fsGroup without the policy OnRootMismatch", path)
		}
	})
}

type flinkSpec struct {
	Configuration map[string]string `yaml:"flinkConfiguration"`
	PodTemplate   podTemplate       `yaml:"podTemplate"`
	TaskManager   struct {
		PodTemplate podTemplate `yaml:"podTemplate"`
	} `yaml:"taskManager"`
}

type podTemplate struct {
	Spec struct {
		Containers []struct {
			Mounts []named `yaml:"volumeMounts"`
		}
		Volumes []named
	}
}

type named struct{ Name string }

func readFlinkSpec(t *testing.T) flinkSpec {
	t.Helper()
	var deployment struct{ Spec flinkSpec }
	expect.NoError(t, yaml.Unmarshal([]byte(read(t, "kubernetes/flinkdeployment.yaml")), &deployment))
	return deployment.Spec
}

// The window has no effect unless the health check is on.
func TestFlinkOperatorChecksTheProgressOfCheckpoints(t *testing.T) {
	const (
		enabled = "kubernetes.operator.cluster.health-check.enabled"
		window  = "kubernetes.operator.cluster.health-check.checkpoint-progress.window"
	)
	if c := readFlinkSpec(t).Configuration; c[enabled] != "true" || c[window] == "" {
		t.Errorf("%s is %q, and %s is %q", enabled, c[enabled], window, c[window])
	}
	guide := read(t, "../docs/operate/flink-clusters.md")
	for _, key := range []string{enabled, window} {
		if !strings.Contains(guide, "`"+key+"`") {
			t.Errorf("the guide does not name %s", key)
		}
	}
}

func TestOnlyTaskManagersGetTheCacheVolume(t *testing.T) {
	spec := readFlinkSpec(t)
	wantVolumes := func(pods string, template podTemplate, want ...named) {
		t.Helper()
		pod := template.Spec
		if len(pod.Containers) != 1 || !slices.Equal(pod.Containers[0].Mounts, want) || !slices.Equal(pod.Volumes, want) {
			t.Errorf("the template of %s has %+v, want one container that mounts %v", pods, pod, want)
		}
	}
	wantVolumes("all pods", spec.PodTemplate, named{"shared"}, named{"secrets"})
	wantVolumes("TaskManagers", spec.TaskManager.PodTemplate, named{"cache"})
	if spec.Configuration["kubernetes.operator.pod-template.merge-arrays-by-name"] != "true" {
		t.Error("the operator would merge the volumes by position, and so replace the shared volume")
	}
}
