package clients

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/auth/signed"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/testrig/process"
	"github.com/sluice-relay/sluice/internal/testrig/testcert"
)

const fleet = "blue"

// The relay's names in a test's own network. Only a proxy knows farName.
const (
	nearName = "near.test"
	farName  = "far.test"
)

// issuerTable lets the tests sign tokens that expire on time.
const issuerTable = "\n[[issuer]]\nkeys = 'key.pub'\nskew = '0s'\n"

// setup is what init and invite have written. All relays of the tests share it.
type setup struct {
	root     string
	caFile   string
	settings []string                   // as the service would get them
	operator string                     // the plain token
	people   map[string]auth.Invitation // carol answers for alice, and bob does not
	signer   *signed.Signer
}

func setUp(root string) (*setup, error) {
	s := &setup{root: root, caFile: filepath.Join(root, "ca.pem"), people: map[string]auth.Invitation{}}
	for _, step := range []func() error{s.initialize, s.invite, s.addIssuer, s.readSettings} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *setup) path(name string) string { return filepath.Join(s.root, "etc", "sluice", name) }

func (s *setup) run(line string) (string, error) {
	var stderr bytes.Buffer
	cmd := process.Command(program, append(strings.Fields(line), "--root", s.root))
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("sluice %s: %w\n%s", line, err, &stderr)
	}
	return string(out), nil
}

func (s *setup) initialize() error {
	if err := os.Mkdir(s.root, 0o755); err != nil {
		return err
	}
	ca := testcert.NewCA()
	ca.Issue(time.Now().AddDate(0, 1, 0), "127.0.0.1", "app.localhost", nearName, farName).Write(s.root)
	if err := os.WriteFile(s.caFile, ca.PEM, 0o600); err != nil {
		return err
	}
	_, err := s.run("init --owners --domain 127.0.0.1 --tls-cert /cert.pem --tls-key /key.pem")
	return err
}

func (s *setup) invite() error {
	for name, flags := range map[string]string{"alice": "", "bob": "", "carol": " --answers-for alice"} {
		text, err := s.run("invite " + name + " --fleet " + fleet + flags)
		if err != nil {
			return err
		}
		if s.people[name], err = auth.ParseInvitation(text); err != nil {
			return err
		}
	}
	return nil
}

func (s *setup) addIssuer() error {
	private, public, err := signed.GenerateKey()
	if err != nil {
		return err
	}
	if s.signer, err = signed.NewSigner(private); err != nil {
		return err
	}
	if err := os.WriteFile(s.path("key.pub"), public, 0o600); err != nil {
		return err
	}
	access, err := os.ReadFile(s.path("access.toml"))
	if err != nil {
		return err
	}
	return os.WriteFile(s.path("access.toml"), append(access, issuerTable...), 0o600)
}

// readSettings reads team.env, whose paths lack the root, and adds the unit's token file.
func (s *setup) readSettings() error {
	text, err := os.ReadFile(s.path("team.env"))
	if err != nil {
		return err
	}
	variables, err := service.ParseEnvironment(string(text))
	if err != nil {
		return err
	}
	variables["AEP_TOKEN_FILE"] = "/etc/sluice/tokens"
	// Given a certificate, init names no domain. If it ever did, no real order may follow.
	if variables["SLUICE_DOMAIN"] != "" {
		variables["SLUICE_ACME_DIRECTORY"] = "https://authority.sluice.test"
	}
	for name, value := range variables {
		if strings.HasPrefix(value, "/") {
			value = s.root + value
		}
		s.settings = append(s.settings, name+"="+value)
	}
	token, err := os.ReadFile(s.path("tokens"))
	s.operator = strings.TrimSpace(string(token))
	return err
}
