package service

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/lib/watch"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// The flag that selects the service's settings.
const (
	Flag      = "service"
	FlagUsage = "use the settings of sluice.service and " + Dir + " instead of the environment"
)

// Dir holds the packaged settings.
const Dir = "/etc/sluice"

// Hint is for a command that [Ignores] the packaged settings.
const Hint = "the settings in " + Dir + " are not used; for the packaged relay, add --" + Flag

// Root is where the units and environment files are looked up. Tests replace it.
var Root = "/"

// packagedUnit has the lines of docs/deploy/sluice.service that this package reads.
const packagedUnit = `[Service]
Environment=AEP_HOST=127.0.0.1
Environment=AEP_TOKEN_FILE=/etc/sluice/tokens
EnvironmentFile=-/etc/sluice/team.env
EnvironmentFile=-/etc/sluice/sluice.env
User=sluice
Group=sluice
RuntimeDirectory=sluice
StateDirectory=sluice
Environment=SLUICE_DATA=/var/lib/sluice
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
`

// credentialsDir is what %d stands for.
const credentialsDir = "/run/credentials/sluice.service"

// fileVariables are the settings that name a file for the relay to read.
var fileVariables = []string{
	settings.EnvTokenFile, "SLUICE_ACCESS", "SLUICE_TLS_CERT", "SLUICE_TLS_KEY", "SLUICE_CA_FILE",
	"SLUICE_CLUSTER_CREDS", "SLUICE_CLUSTER_CA", "SLUICE_CLUSTER_CERT", "SLUICE_CLUSTER_KEY",
}

// Settings are what the service's next start gets.
type Settings struct {
	// Files lists the settings that name a file which the service's user opens. A
	// credential is not among them, because systemd reads it.
	Files []string
	// Warnings are about lines that systemd or this package ignores.
	Warnings []string

	unit      section
	variables map[string]string
}

// Ignores reports whether the packaged settings exist although a command's
// environment, unlike the service's, names no data directory.
func Ignores(variable func(string) string) bool { return variable(settings.EnvData) == "" && Exists() }

// Exists reports whether this machine has packaged settings.
func Exists() bool {
	return slices.ContainsFunc([]string{"team.env", "sluice.env"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(Root, Dir, name))
		return err == nil || errors.Is(err, fs.ErrPermission)
	})
}

// Load reads the service's settings. Paths in them are made absolute, and that of a
// credential is replaced by its source.
func Load() (*Settings, error) {
	s, err := load()
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", Flag, WithRootHint(err))
	}
	return s, nil
}

// Choose returns the variables in which a command looks for the data directory: the
// service's if wanted, otherwise its own. named reports whether a flag gives the
// directory, so that neither matters. The warnings may have the [Hint].
func Choose(wanted, named bool, own func(string) string) (variable func(string) string, warnings []string, err error) {
	switch {
	case named:
	case wanted:
		s, err := Load()
		if err != nil {
			return nil, nil, err
		}
		return s.Variable, s.Warnings, nil
	case Ignores(own):
		warnings = []string{Hint}
	}
	return own, warnings, nil
}

// WithRootHint adds advice to an error that root would not get.
func WithRootHint(err error) error {
	if errors.Is(err, fs.ErrPermission) && os.Geteuid() > 0 {
		return fmt.Errorf("%w; run it as root, with sudo", err)
	}
	return err
}

func load() (*Settings, error) {
	unit, installed, err := readUnit("sluice.service", "Service", packagedUnit)
	if err != nil {
		return nil, err
	}
	if !installed && !Exists() {
		return nil, fmt.Errorf("this machine has no sluice.service and no settings in %s; install the package", Dir)
	}
	s := &Settings{unit: unit, variables: map[string]string{}}
	for _, assignment := range unit.words("Environment") {
		if name, value, ok := strings.Cut(assignment, "="); ok {
			s.variables[name] = value
		}
	}
	for _, pattern := range unit["EnvironmentFile"] {
		if err := s.readFiles(pattern); err != nil {
			return nil, err
		}
	}
	for _, unset := range unit.words("UnsetEnvironment") {
		maps.DeleteFunc(s.variables, func(name, value string) bool { return unset == name || unset == name+"="+value })
	}
	if command := splitWords(unit.last("ExecStart")); len(command) > 2 {
		s.Warnings = append(s.Warnings, "the arguments in the unit's ExecStart are not read; put those settings into "+Dir+"/sluice.env")
	}
	s.resolvePaths()
	return s, nil
}

// readFiles applies one EnvironmentFile= line. A leading dash makes it optional.
func (s *Settings) readFiles(pattern string) error {
	pattern, optional := strings.CutPrefix(pattern, "-")
	pattern = filepath.Join(Root, pattern)
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 { // reading says why
		files = []string{pattern}
	}
	for _, file := range files {
		text, err := watch.Read(file)
		if optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var doubts []string
		if err == nil {
			doubts, err = parseEnvironment(string(text), s.variables)
		}
		if err != nil {
			return fmt.Errorf("%q: %w", file, err)
		}
		for _, doubt := range doubts {
			s.Warnings = append(s.Warnings, fmt.Sprintf("%q: %s", file, doubt))
		}
	}
	return nil
}

// resolvePaths makes the paths mean to this process what they mean to the service.
func (s *Settings) resolvePaths() {
	absolute := func(file string) string {
		if path.IsAbs(file) {
			return file
		}
		return path.Join("/", strings.TrimPrefix(s.unit.last("WorkingDirectory"), "-"), file)
	}
	sources := map[string]string{}
	for _, credential := range s.unit["LoadCredential"] {
		if id, source, _ := strings.Cut(credential, ":"); path.IsAbs(source) {
			sources[credentialsDir+"/"+id] = source
		}
	}
	for _, name := range fileVariables {
		switch file := s.variables[name]; {
		case sources[file] != "":
			s.variables[name] = sources[file]
		case file != "":
			s.variables[name] = absolute(file)
			s.Files = append(s.Files, name)
		}
	}
	s.variables[settings.EnvData] = absolute(cmp.Or(s.variables[settings.EnvData], settings.DefaultData))
}

// Lookup is os.LookupEnv for the service.
func (s *Settings) Lookup(name string) (string, bool) {
	value, ok := s.variables[name]
	return value, ok
}

// Variable is os.Getenv for the service.
func (s *Settings) Variable(name string) string { return s.variables[name] }

// Environ is os.Environ for the service.
func (s *Settings) Environ() (pairs []string) {
	for name, value := range s.variables {
		pairs = append(pairs, name+"="+value)
	}
	return pairs
}
