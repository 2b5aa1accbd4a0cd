package jetstream

import (
	"fmt"
	"strings"
	"testing"
)

func TestURLs(t *testing.T) {
	for list, want := range map[string]string{
		"host": "host", "nats://u:p@a:1, tls://token@b:2": "a:1,b:2", "": "", "a,,b": "", "http://a": "",
		"nats://u:p/q@a": "", "nats://u:12/q@a": "", "nats://to,ken@a": "", "nats://a:port": "",
	} {
		if _, address, err := parseURLs(list); address != want || (err != nil) != (want == "") {
			t.Errorf("%q gives %q, %v; want %q", list, address, err, want)
		}
	}
}

func FuzzURLsHideThePassword(f *testing.F) {
	for _, rest := range []string{"", ",x", "/", "@", "%", " ", "#"} {
		f.Add(rest)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		_, address, err := parseURLs("nats://user:hunter2" + rest + "@host")
		if shown := fmt.Sprint(address, err); strings.Contains(shown, "hunter2") && !strings.Contains(rest, "hunter2") {
			t.Errorf("%q shows the password", shown)
		}
	})
}
