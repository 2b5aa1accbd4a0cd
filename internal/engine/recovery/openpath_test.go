package recovery

import "testing"

func TestSameLocationOfURLs(t *testing.T) {
	for other, want := range map[string]bool{
		"hdfs://nn:8020/sp/x": true, "hdfs://nn/sp/x/": true, "hdfs:///sp/x/_metadata": true,
		"hdfs://weir@nn:8020/sp/y": false, "s3://nn/sp/x": false, "/sp/x": false,
	} {
		if got := SameLocation("hdfs://weir@nn:8020/sp/x", other); got != want {
			t.Errorf("%s: %v, want %v", other, got, want)
		}
	}
	if SameLocation("s3://one/sp/x", "s3://two/sp/x") {
		t.Error("two different buckets count as the same location")
	}
}
