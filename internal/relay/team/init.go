package team

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/service"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const teamText = `# The settings of a team's relay, from "sluice init". Those in sluice.env win.
# To apply a change, run "systemctl restart sluice".

%s
SLUICE_ACCESS=` + accessFile + `
SLUICE_SURFACES=aep
%s
# Under load, routine events may wait this long and share a write. Questions never wait.
SLUICE_DELAY=250ms
`

const acmeText = `# The certificate comes from Let's Encrypt, and port 443 from sluice-tls.socket.
SLUICE_DOMAIN=%s`

// ownText names the port so that a relay without its socket fails, as it does with
// ACME, instead of serving on 127.0.0.1:8443.
const ownText = `# The relay reloads these files when they change. Port 443 comes from sluice-tls.socket.
SLUICE_TLS_CERT=%s
SLUICE_TLS_KEY=%s
SLUICE_TLS_PORT=443
# The address in invitations. Only "sluice invite" reads it.
` + envURL + `=%s`

// envURL has the address of a relay without SLUICE_DOMAIN. It lacks the prefix of
// the relay's settings, because it is not one.
const envURL = "TEAM_URL"

const accessText = `# Who may use the relay. "sluice invite" adds grants and "sluice revoke" removes
# them. You may edit this file too: access.toml.example shows the other keys.
# The relay applies a change within a second.
`

var errNoHost = errors.New("give the relay's host name, such as relay.example.com")

// identity lists the variables that say which relay this is.
var identity = []string{config.EnvDomain, config.EnvTLSCert, config.EnvTLSKey, envURL}

// unitDirs are where the unit may be, in the order in which systemd looks.
var unitDirs = []string{"/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"}

// Options are the operator's choices for [Machine.Init].
type Options struct {
	History History
	// Owners says whether sessions have owners. If it is nil, they do, unless an
	// earlier run has chosen otherwise.
	Owners *bool
}

// Setup says what [Machine.Init] has done.
type Setup struct {
	URL         string   // of the relay
	TokenFile   string   // with the operator's token, as the relay sees it
	Wrote, Kept []string // paths
	Warnings    []string
}

// ParseDomain returns the host names in a value of SLUICE_DOMAIN, as the relay
// reads them.
func ParseDomain(value string) ([]string, error) {
	cfg, err := config.FromMap(environment(map[string]string{config.EnvDomain: value}, nil))
	if wrong, ok := errors.AsType[*settings.VariableError](err); ok {
		return nil, wrong.Err
	}
	if err == nil && len(cfg.TLS.Domains) == 0 {
		err = errNoHost
	}
	return cfg.TLS.Domains, err
}

// Init writes the files of a team's relay that are missing (R1321, R1322). The
// domains are from [ParseDomain].
func (m Machine) Init(domains []string, o Options) (Setup, error) {
	return m.setUp(relayURL(domains[0]), fmt.Sprintf(acmeText, strings.Join(domains, ",")), o)
}

// InitWithCertificate is Init for a relay that serves its own certificate (R1520).
// The hosts are from [ParseHosts].
func (m Machine) InitWithCertificate(hosts []string, c Certificate, o Options) (Setup, error) {
	warnings, err := m.checkCertificate(c, hosts)
	if err != nil {
		return Setup{}, err
	}
	url := relayURL(hosts[0])
	s, err := m.setUp(url, fmt.Sprintf(ownText, c.File, c.KeyFile, url), o)
	s.Warnings = append(s.Warnings, warnings...)
	return s, err
}

func relayURL(host string) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return "https://" + host
}

// setUp writes the missing files. tlsText is the part of team.env about TLS.
func (m Machine) setUp(url, tlsText string, o Options) (Setup, error) {
	if err := m.makeConfigDir(); err != nil {
		return Setup{}, err
	}
	unlock, err := m.lock()
	if err != nil {
		return Setup{}, err
	}
	defer unlock()

	text := fmt.Sprintf(teamText, tlsText, o.History.text())
	variables, err := service.ParseEnvironment(text)
	if err != nil {
		return Setup{}, err
	}
	cfg, warnings, err := m.plan(variables, o.History)
	if err != nil {
		return Setup{}, err
	}
	s := Setup{URL: url, TokenFile: cfg.TokenFile, Warnings: warnings}
	own := func(*os.File) error { return nil }
	if user, ok := m.serviceUser(); ok {
		own = func(f *os.File) error { return f.Chown(-1, user.groups[0]) }
	} else {
		s.Warnings = append(s.Warnings, fmt.Sprintf("%q has no group sluice; the relay's user must be able to read these files", m.path("/etc/group")))
	}
	owners := o.Owners == nil || *o.Owners
	access := accessText + fmt.Sprintf(ownersText, owners)
	// The settings come last, so that they never name a missing file.
	for _, f := range [][2]string{{cfg.TokenFile, newToken() + "\n"}, {cfg.AccessFile, access}, {teamFile, text}} {
		path := m.path(f[0])
		if _, err := os.Lstat(path); err == nil {
			s.Kept = append(s.Kept, path)
			continue
		}
		if err := put(path, []byte(f[1]), 0o640, own); err != nil {
			return Setup{}, err
		}
		s.Wrote = append(s.Wrote, path)
	}
	if isFirstRun := slices.Contains(s.Wrote, m.path(teamFile)); isFirstRun || o.Owners != nil {
		warnings, err = ownersAdvice(m.path(cfg.AccessFile), owners)
		s.Warnings = append(s.Warnings, warnings...)
	}
	return s, err
}

// makeConfigDir creates /etc/sluice, so that the relay can enter it whatever the umask.
func (m Machine) makeConfigDir() error {
	dir := m.path(configDir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// plan returns the relay's configuration once team.env has the wanted variables,
// or why the relay would not start with the files that exist.
func (m Machine) plan(wanted map[string]string, h History) (cfg config.Config, warnings []string, err error) {
	team, err := m.variables(teamFile)
	if err != nil {
		return cfg, nil, err
	}
	own, err := m.variables(ownFile)
	if err != nil {
		return cfg, nil, err
	}
	if team == nil {
		team = wanted
	}
	env := environment(team, own)
	cfg, err = config.FromMap(env)
	if err != nil {
		return cfg, nil, fmt.Errorf("the relay would not start with the settings in %q: %w", m.path(configDir), err)
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		file := teamFile
		if _, ok := own[name]; ok {
			file = ownFile
		}
		differs := fmt.Sprintf("%q sets %s to %q, not %q", m.path(file), name, env[name], wanted[name])
		value := env[name]
		if name == config.EnvDomain {
			value = strings.Join(cfg.TLS.Domains, ",")
		}
		switch {
		case value == wanted[name], sameLimit(name, value, wanted[name]):
		case slices.Contains(identity, name), h.sets(name), name == config.EnvAccess && cfg.AccessFile == "":
			return cfg, nil, fmt.Errorf("%s; init overwrites nothing, so edit that file", differs)
		default:
			warnings = append(warnings, differs)
		}
	}
	if cfg.TokenFile == "" {
		return cfg, nil, fmt.Errorf("%q clears %s, which holds the operator's token", m.path(ownFile), settings.EnvTokenFile)
	}
	if !m.unitReadsTeamFile() {
		warnings = append(warnings, fmt.Sprintf("no sluice.service under %q reads %s; install the package, or the units in docs/deploy", m.Root, teamFile))
	}
	return cfg, warnings, checkSecrets(m.accessConfig(env))
}

// checkSecrets fails if the token file or the access file exists, and the relay would refuse it.
func checkSecrets(cfg config.Config) error {
	tokens, err := cfg.Tokens()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := cfg.CheckAccessFile(tokens); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (m Machine) unitReadsTeamFile() bool {
	for _, dir := range unitDirs {
		if unit, err := os.ReadFile(m.path(dir + "/sluice.service")); err == nil {
			return strings.Contains(string(unit), teamFile)
		}
	}
	return false
}

// newToken returns 260 random bits as text.
func newToken() string { return rand.Text() + rand.Text() }
