package client

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// applyClientParameters applies the parameters of libpq that the driver would send to the server as
// settings. Its errors show no value, because a value may be a part of an unquoted password.
func applyClientParameters(c *pgx.ConnConfig) error {
	take := func(name string) string {
		defer delete(c.RuntimeParams, name)
		return c.RuntimeParams[name]
	}
	for _, name := range []string{"fallback_application_name", "gssdelegation", "gsslib", "sslcompression"} {
		take(name)
	}
	// Ignoring one of these parameters would make the connection less secure than the user has asked.
	for _, name := range []string{"gssencmode", "requirepeer", "requiressl", "sslcrl", "sslcrldir"} {
		if value := take(name); value != "" && value != "0" && value != "disable" && value != "prefer" {
			return Fatalf("the PostgreSQL connector does not support the parameter %s of the connection string; remove it, and use sslmode=verify-full", name)
		}
	}

	var numbers [4]int
	for i, name := range []string{"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count"} {
		n, err := strconv.ParseInt(cmp.Or(take(name), "-1"), 10, 32) // -1 selects the default.
		if err != nil {
			return invalidParameter(name, "an integer")
		}
		numbers[i] = int(n)
	}
	c.DialFunc = (&net.Dialer{Timeout: c.ConnectTimeout, KeepAlive: -1, KeepAliveConfig: net.KeepAliveConfig{
		Enable: numbers[0] != 0, Idle: time.Duration(max(numbers[1], 0)) * time.Second, Interval: time.Duration(max(numbers[2], 0)) * time.Second, Count: max(numbers[3], 0),
	}}).DialContext

	var versions [2]uint16
	known := map[string]uint16{"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13}
	for i, name := range []string{"ssl_min_protocol_version", "ssl_max_protocol_version"} {
		var ok bool
		if versions[i], ok = known[strings.ToLower(take(name))]; !ok {
			return invalidParameter(name, "TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3")
		}
	}
	for _, s := range servers(c) {
		if s.TLSConfig != nil {
			s.TLSConfig.MinVersion, s.TLSConfig.MaxVersion = versions[0], versions[1]
		}
	}
	return applyHostAddresses(c, take("hostaddr"))
}

// takeIgnoredParameters removes the parameters whose effect the sink lacks, and returns the names of
// those that ask for an effect.
func takeIgnoredParameters(c *pgx.ConnConfig) (names []string) {
	for _, name := range []string{"load_balance_hosts", "tcp_user_timeout"} {
		if value := c.RuntimeParams[name]; value != "" && value != "0" && value != "disable" {
			names = append(names, name)
		}
		delete(c.RuntimeParams, name)
	}
	return names
}

// applyHostAddresses replaces each host with its address. TLS still verifies the name of the host.
func applyHostAddresses(c *pgx.ConnConfig, list string) error {
	if list == "" {
		return nil
	}
	invalid := invalidParameter("hostaddr", "one IP address for each host")
	addresses, all := strings.Split(list, ","), servers(c)
	at, previous := -1, ""
	for _, s := range all {
		if server := JoinAddress(s.Host, s.Port); server != previous {
			at, previous = at+1, server
		}
		if at == len(addresses) {
			return invalid
		}
		// A Unix socket has no settings for TLS.
		if addresses[at] != "" && filepath.IsAbs(s.Host) {
			return invalid
		}
		if _, err := netip.ParseAddr(addresses[at]); err != nil && addresses[at] != "" {
			return invalid
		}
		s.Host = cmp.Or(addresses[at], s.Host)
	}
	if at != len(addresses)-1 {
		return invalid
	}
	setServers(c, all)
	return nil
}

func invalidParameter(name, want string) error {
	return Fatalf("the parameter %s in the connection string of the PostgreSQL sink is invalid; it must be %s", name, want)
}
