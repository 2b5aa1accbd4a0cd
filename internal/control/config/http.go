package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/storage/location"
)

// TokenSyntax describes a valid token. It completes the phrase "must be …".
const TokenSyntax = "1 to 4096 printable ASCII characters without spaces"

// IsToken reports whether text has TokenSyntax, so that an HTTP header can carry it unchanged.
func IsToken(text string) bool {
	return text != "" && len(text) <= 4096 && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// bearerToken is the kind of a secret that has TokenSyntax.
func bearerToken() Kind {
	k := secret()
	k.Allowed = TokenSyntax
	k.parse = func(text string) (any, error) {
		if !IsToken(text) {
			return nil, errValue
		}
		return text, nil
	}
	return k
}

// locations is the kind of a list of directories and storage URLs.
func locations() Kind {
	return Kind{
		Name: "list", Allowed: "a list of directories or storage URLs, separated by commas",
		parse: func(text string) (any, error) {
			list := strings.Split(text, ",")
			for i := range list {
				list[i] = strings.TrimSpace(list[i])
				// An empty element would allow the working directory.
				if _, err := location.Normalize(list[i]); err != nil || list[i] == "" {
					return nil, errValue
				}
			}
			return strings.Join(list, ","), nil
		},
		isSecret: func(text string) bool { return redact.Text(text) != text },
	}
}

// SavepointDirs returns the elements of http.savepoint-dirs, or nil if it is not set.
func (s *Set) SavepointDirs() []string {
	if !s.IsSet(HTTPSavepointDirs) {
		return nil
	}
	return strings.Split(Get[string](s, HTTPSavepointDirs), ",")
}

// CheckHTTP returns an error if the options that protect the HTTP server contradict each other, or
// if the variable of such an option is empty. Such a variable is usually the result of a
// missing secret. CheckHTTP opens no file.
func (s *Set) CheckHTTP() error {
	var errs []error
	hasToken := s.IsSet(HTTPToken) || s.IsSet(HTTPTokenFile)
	for _, o := range s.emptyVariables {
		replaced := s.IsSet(o.Key) || hasToken && (o.Key == HTTPToken || o.Key == HTTPTokenFile)
		if o.Protects && !replaced {
			errs = append(errs, fmt.Errorf("environment: %s is set but empty, so the HTTP server would lack the intended protection: give it a value, or unset it", Env(o.Key)))
		}
	}
	if s.IsSet(HTTPToken) && s.IsSet(HTTPTokenFile) {
		errs = append(errs, fmt.Errorf("%s (%s) and %s (%s) are both set: remove one of them", HTTPToken, s.Value(HTTPToken).Origin, HTTPTokenFile, s.Value(HTTPTokenFile).Origin))
	}
	if v := s.Value(HTTPAuthentication); hasToken && v.Text == AuthenticationNone {
		errs = append(errs, fmt.Errorf("%s: %s=%s contradicts %s or %s: remove one of them", v.Origin, HTTPAuthentication, AuthenticationNone, HTTPToken, HTTPTokenFile))
	}
	if s.IsSet(HTTPKey) && !s.IsSet(HTTPCertificate) {
		errs = append(errs, fmt.Errorf("%s: %s needs %s", s.Value(HTTPKey).Origin, HTTPKey, HTTPCertificate))
	}
	return errors.Join(errs...)
}
