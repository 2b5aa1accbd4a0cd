package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestMalformedConnectionStringsShowNoPassword(t *testing.T) {
	for _, dsn := range []string{
		"postgres://me:hunter2@db:port/app", "postgres://me:1/hunter2@db/app", "postgres://me:a@hunter2@db/app", "postgres://me:%hunter2@db",
		"postgres://me:1?hunter2=@db", "host=db password='hunter2", "host=db password=a hunter2", "host=db user= password=hunter2",
		"host=db password=hunter2 sslmode=no", "jdbc:postgresql://me:hunter2@db/app?ssl=true", "host=postgres://me:hunter2@db",
		"host=db,user=me,password=hunter2", "host=db;user=me;pwd=hunter2", "host=db,me:hunter2@db", "host=db user=me;pwd=hunter2", "host=/run,/run;pwd=hunter2",
	} {
		_, err := ParseConnectionString(dsn)
		wantFatal(t, err, "is invalid")
		if strings.Contains(fmt.Sprintf("%v %#v", err, err), "hunter2") {
			t.Errorf("%s: %v", dsn, err)
		}
	}
	for _, dsn := range []string{"postgres://me:a%40b@db/app?sslmode=disable", "host=db password='a@b'", "host=/run/db@main,db password=a@b"} {
		if c, err := ParseConnectionString(dsn); err != nil || c.Password != "a@b" {
			t.Errorf("%s: %v", dsn, err)
		}
	}
}

func TestParametersOfLibpq(t *testing.T) {
	c, err := ParseConnectionString("host=a,b hostaddr=127.0.0.1,127.0.0.2 sslmode=verify-full ssl_min_protocol_version=TLSv1.3 keepalives=0")
	expect.NoError(t, err)
	TryFirst(c, JoinAddress("127.0.0.2", c.Port))
	if c.Host != "127.0.0.2" || c.TLSConfig.ServerName != "b" || c.TLSConfig.MinVersion != tls.VersionTLS13 || c.Fallbacks[0].Host != "127.0.0.1" {
		t.Errorf("got the host %s with %+v", c.Host, c.TLSConfig)
	}
	for _, dsn := range []string{"host=/run hostaddr=127.0.0.1 sslmode=require", "postgres:///app?host=/run&hostaddr=127.0.0.1&sslmode=require"} {
		if c, err := ParseConnectionString(dsn); err != nil || c.Host != "127.0.0.1" || c.TLSConfig == nil {
			t.Errorf("%s does not use TLS: %v", dsn, err)
		}
	}
	for _, parameter := range []string{"gssencmode=require", "sslcrl=file", "keepalives_idle=x", "hostaddr=name", "hostaddr=::1,::1", "ssl_max_protocol_version=3"} {
		name, _, _ := strings.Cut(parameter, "=")
		_, err := ParseConnectionString("host=db " + parameter)
		wantFatal(t, err, name)
	}
}

func wantFatal(t *testing.T, err error, parts ...string) {
	t.Helper()
	if !errors.Is(err, connector.ErrFatal) {
		t.Fatalf("got %v, want a fatal error with %q", err, parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error lacks %q: %v", part, err)
		}
	}
}
