package discovery

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func tokenOf(t *testing.T, dirs []string, job string) (token, path string) {
	t.Helper()
	token, path, err := Token(dirs, job)
	if err != nil || len(token) < 26 {
		t.Errorf("got the token %q, %v", token, err)
	}
	return token, path
}

func TestProcessesOfAJobShareAToken(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	tokens := make([]string, 8)
	var starts sync.WaitGroup
	for i := range tokens {
		starts.Go(func() { tokens[i], _ = tokenOf(t, dirs, "a") })
	}
	starts.Wait()
	if entries, err := List(dirs); err != nil || len(entries) != 0 {
		t.Errorf("found %v, %v", entries, err)
	}
	later, _ := tokenOf(t, dirs, "a")
	if distinct := slices.Compact(append(tokens, later)); len(distinct) != 1 {
		t.Errorf("one job has the tokens %q", distinct)
	}
	if other, _ := tokenOf(t, dirs, "b"); other == later {
		t.Error("two jobs have the same token")
	}
}

func TestUnusableTokenIsReplaced(t *testing.T) {
	expect.SkipOnWindows(t, "permission bits")
	for name, spoil := range map[string]func(string) error{
		"deleted":  os.Remove,
		"empty":    func(path string) error { return os.Truncate(path, 0) },
		"readable": func(path string) error { return os.Chmod(path, 0o644) },
	} {
		dirs := []string{filepath.Join(t.TempDir(), "run")}
		old, path := tokenOf(t, dirs, "a")
		expect.ErrorIs(t, spoil(path), nil)
		if token, _ := tokenOf(t, dirs, "a"); token == old {
			t.Errorf("%s: the token is still in use", name)
		}
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: the file is %v, %v", name, info, err)
		}
	}
}

func TestTokenAvoidsASharedDirectory(t *testing.T) {
	expect.SkipOnWindows(t, "permission bits")
	shared, private := t.TempDir(), filepath.Join(t.TempDir(), "run")
	expect.ErrorIs(t, os.Chmod(shared, 0o777), nil)
	if _, path := tokenOf(t, []string{shared, private}, "a"); filepath.Dir(path) != private {
		t.Errorf("the token is in %s", path)
	}
	_, _, err := Token([]string{shared}, "a")
	expect.Error(t, err, "others may write to it")
}

func TestOnlyTheAddressOfAJobGetsItsToken(t *testing.T) {
	dirs := []string{filepath.Join(t.TempDir(), "run")}
	withdraw, err := Announce(dirs, Entry{Job: "a", ID: "0123456789abcdef0123456789abcdef", URL: "http://127.0.0.1:8081", Token: "sesame"})
	if err != nil {
		t.Fatal(err)
	}
	for address, local := range map[string]bool{
		"127.0.0.1:8081": true, "localhost:8081": true, "http://127.0.0.1:8081/": true,
		"127.0.0.1:8082": false, "example.com:8081": false, "127.0.0.1:8081/proxy": false, "https://127.0.0.1:8081": false, "": false,
	} {
		want := Entry{URL: address}
		if local {
			want = Entry{URL: "http://127.0.0.1:8081", Token: "sesame"}
		}
		if got := At(dirs, address); got.URL != want.URL || got.Token != want.Token {
			t.Errorf("%s: got %+v", address, got)
		}
	}
	expect.ErrorIs(t, withdraw(), nil)
}
