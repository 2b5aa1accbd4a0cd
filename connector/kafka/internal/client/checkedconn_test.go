package client

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// metadataAnswer returns a response to Metadata, without its size.
func metadataAnswer(version int16, id string) []byte {
	resp := kmsg.MetadataResponse{Version: version, ClusterID: &id}
	header := make([]byte, 4)
	if resp.IsFlexible() {
		header = append(header, 0) // No tags.
	}
	return resp.AppendTo(header)
}

func TestClusterIDIsReadFromEachVersion(t *testing.T) {
	for version := int16(metadataWithID); version <= brokersRequest().MaxVersion(); version++ {
		if got := parseServerInfo(metadataAnswer(version, "own"), version).id; got != "own" {
			t.Errorf("version %d has the id %q", version, got)
		}
	}
}

func FuzzCheckAnswers(f *testing.F) {
	f.Add(metadataAnswer(4, "own"), int16(4))
	f.Add(metadataAnswer(13, "own"), int16(13))
	f.Fuzz(func(_ *testing.T, answer []byte, version int16) {
		parseServerInfo(answer, version)
		parseVersions(answer, version)
	})
}
