package jobcontext

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

const defaultPort = "9092"

var (
	listenerName = regexp.MustCompile(`^[A-Za-z0-9_.+-]+$`)
	// The host may be empty, as in ":9092", which means the local machine.
	hostName = regexp.MustCompile(`^[A-Za-z0-9_.-]*$`)
)

// ParseBrokers returns the addresses in comma-separated lists, each as HOST:PORT.
// The port defaults to 9092. A listener name in front, as in PLAINTEXT://HOST:PORT,
// is ignored, as Kafka's own clients do. It is an error if an address is malformed
// or there is none. The error never shows credentials.
func ParseBrokers(lists ...string) ([]string, error) {
	list := strings.Join(lists, ",")
	if strings.Contains(list, "@") {
		return nil, errors.New("invalid broker address: it must not contain credentials; use the SASL options")
	}
	var addresses []string
	for text := range strings.SplitSeq(list, ",") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		address, err := parseAddress(text)
		if err != nil {
			return nil, fmt.Errorf("invalid broker address %q: %w; write HOST:PORT, and separate addresses with commas", text, err)
		}
		addresses = append(addresses, address)
	}
	if len(addresses) == 0 {
		return nil, errors.New("the list of broker addresses is empty; write HOST:PORT")
	}
	return addresses, nil
}

func parseAddress(text string) (string, error) {
	if name, rest, ok := strings.Cut(text, "://"); ok {
		if !listenerName.MatchString(name) || strings.EqualFold(name, "http") || strings.EqualFold(name, "https") {
			return "", fmt.Errorf("%q is not the name of a Kafka listener", name)
		}
		text = rest
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = text, defaultPort
		if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
			host = host[1 : len(host)-1]
		}
		if host == "" {
			return "", errors.New("the host is missing")
		}
	}
	if !isHost(host) {
		return "", fmt.Errorf("%q is not a host name or an IP address", host)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("the port %q is not a number from 1 to 65535", port)
	}
	return net.JoinHostPort(host, port), nil
}

func isHost(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return hostName.MatchString(ip.Zone())
	}
	return hostName.MatchString(host)
}
