package team

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/relay/certs"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// Certificate names the PEM files of an operator's own certificate, as the relay
// sees them. The paths have passed [CheckPath].
type Certificate struct{ File, KeyFile string }

// CheckPath refuses a path that an environment file cannot hold as it is.
func CheckPath(name string) error {
	switch {
	case !path.IsAbs(name):
		return errors.New("must be the absolute path at which the relay finds the file")
	case strings.ContainsAny(name, `\"'`), strings.ContainsFunc(name, unicode.IsControl), !utf8.ValidString(name), name != strings.TrimSpace(name):
		return errors.New("must be UTF-8 without quotes, backslashes, control characters or a final space")
	}
	return nil
}

// ParseHosts is [ParseDomain] for a relay with its own certificate, which may also
// be for a short name or an IP address.
func ParseHosts(value string) (hosts []string, _ error) {
	if value == "" {
		return nil, errNoHost
	}
	words, _ := settings.Split(value)
	for _, word := range words {
		host, err := settings.ParseHost(strings.TrimSuffix(strings.ToLower(word), "."))
		if err != nil {
			return nil, fmt.Errorf("%s is not a host name in ASCII or an IP address, such as relay.example.com", settings.Quote(word))
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

// checkCertificate fails unless the service can read c and serve it for the hosts
// (R1521). The warnings are about what may fail later or elsewhere (R1522).
func (m Machine) checkCertificate(c Certificate, hosts []string) (warnings []string, _ error) {
	var texts [2][]byte
	for i, name := range []string{c.File, c.KeyFile} {
		target, doubts, err := m.reach(name)
		if err != nil {
			return nil, fmt.Errorf("the relay could not read %q: %w", name, err)
		}
		texts[i], err = watch.Read(m.path(target))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", m.path(name), err)
		}
		if i == 0 || c.KeyFile != c.File {
			warnings = append(warnings, doubts...)
		}
		if strings.Contains(name, "/letsencrypt/archive/") {
			warnings = append(warnings, fmt.Sprintf("a renewal does not replace %q; name its link under letsencrypt/live", name))
		}
	}
	chain, err := certs.CheckPair(texts[0], texts[1], hosts)
	if err != nil {
		return nil, fmt.Errorf("%q with the key %q: %w", c.File, c.KeyFile, err)
	}
	intermediates := x509.NewCertPool()
	for _, cert := range chain[1:] {
		intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(x509.VerifyOptions{Intermediates: intermediates}); err != nil {
		warnings = append(warnings, fmt.Sprintf("this machine does not trust %q (%v); add any intermediate certificates to it, "+
			"or give doctor and login the private authority's certificate with --ca-file", c.File, err))
	}
	return warnings, nil
}
