package recovery

import (
	"strings"
	"testing"
)

var secretPlaces = []string{
	"s3://b/sp?endpoint=https://user:SECRET@minio:9000",
	"s3://b/sp?endpoint=user:SECRET@minio:9000",
	"s3://b/sp?role=r&role_external_id=SECRET",
}

func TestRefusedRequestLeavesNoSecretInTheJobDirectory(t *testing.T) {
	for _, place := range secretPlaces {
		j := newLossJob(t)
		if _, err := Start(t.Context(), StartOptions{Job: "job", Blobs: j.blobs, RestorePath: place}); err == nil {
			t.Fatalf("%s was opened", place)
		}
		recorded := false
		for name, data := range contents(t, j.blobs) {
			recorded = recorded || strings.Contains(data, "s3://b/sp")
			if strings.Contains(data, "SECRET") {
				t.Errorf("%s holds the secret: %s", name, data)
			}
		}
		if !recorded {
			t.Errorf("%s: the request was not recorded", place)
		}
	}
}

func TestRequestWithSecretMatchesOldAndNewRecords(t *testing.T) {
	for _, place := range secretPlaces {
		old := RestoreRequest{Path: place}
		for _, recorded := range []*RestoreRequest{&old, old.stored()} {
			r := Record{Request: recorded}
			if !r.restoredFrom(RestoreRequest{Path: place}, nil) || r.restoredFrom(RestoreRequest{Path: strings.Replace(place, "/sp", "/other", 1)}, nil) {
				t.Errorf("the record of %s does not match exactly its own request", recorded.Path)
			}
			if strings.Contains(recorded.String(), "SECRET") {
				t.Errorf("shown as %s", recorded)
			}
		}
	}
}
