package streamtest_test

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// verdicts is a testing.TB that records failures and log output.
type verdicts struct {
	testing.TB
	mu       sync.Mutex
	messages []string
	logged   strings.Builder
	cleanups []func()
}

// Write lets the recorder serve as its own output writer.
func (v *verdicts) Write(p []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.logged.Write(p)
}

func (v *verdicts) Output() io.Writer               { return v }
func (v *verdicts) Log(args ...any)                 { fmt.Fprintln(v, args...) }
func (v *verdicts) Logf(format string, args ...any) { fmt.Fprintf(v, format+"\n", args...) }

func (v *verdicts) Helper()                  {}
func (v *verdicts) Context() context.Context { return v.TB.Context() }
func (v *verdicts) Cleanup(f func())         { v.cleanups = append(v.cleanups, f) }

func (v *verdicts) say(s string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.messages = append(v.messages, s)
}

func (v *verdicts) Error(args ...any)                 { v.say(fmt.Sprint(args...)) }
func (v *verdicts) Errorf(format string, args ...any) { v.say(fmt.Sprintf(format, args...)) }

func (v *verdicts) Fatal(args ...any) {
	v.Error(args...)
	runtime.Goexit()
}

func (v *verdicts) Fatalf(format string, args ...any) {
	v.Errorf(format, args...)
	runtime.Goexit()
}

// failing runs a test and returns its failure message.
func failing(t *testing.T, test func(t testing.TB)) string {
	t.Helper()
	messages := strings.Join(observe(t, test).messages, "\n")
	if strings.Contains(messages, "not given back") {
		t.Errorf("the test leaves something behind: %s", messages)
	}
	return messages
}

// logs runs a passing test and returns its log output.
func logs(t *testing.T, test func(t testing.TB)) string {
	t.Helper()
	v := observe(t, test)
	if len(v.messages) > 0 {
		t.Errorf("the test fails: %s", v.messages)
	}
	return v.logged.String()
}

func observe(t *testing.T, test func(t testing.TB)) *verdicts {
	t.Helper()
	v := &verdicts{TB: t}
	var done sync.WaitGroup
	done.Go(func() {
		defer func() {
			for i := len(v.cleanups) - 1; i >= 0; i-- {
				v.cleanups[i]()
			}
		}()
		test(v)
	})
	done.Wait()
	return v
}

// mustContain checks a message for all its parts.
func mustContain(t *testing.T, message string, parts ...string) {
	t.Helper()
	if message == "" {
		t.Errorf("the test did not fail; want a message with %q", parts)
	}
	for _, p := range parts {
		if !strings.Contains(message, p) {
			t.Errorf("the message lacks %q:\n%s", p, message)
		}
	}
}
