package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/codec/rawjson"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/memory"
)

// VariableError says which variable is wrong and why.
type VariableError struct {
	Env string // name of the variable
	Err error
}

// Error implements error with one line: the variable and what is wrong.
func (e *VariableError) Error() string { return e.Env + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *VariableError) Unwrap() error { return e.Err }

// ErrNoEffect marks a setting that another one makes ineffective. The relay
// refuses to start, because the operator relies on its protection.
var ErrNoEffect = errors.New("has no effect")

// Variable describes a setting and its value.
type Variable struct {
	Env     string // name in the environment
	Flag    string // command-line name; "" for secrets and Go runtime variables
	Default string // the default value, or a description of it
	Usage   string // help text; starts with "sync: " and so on for those surfaces
	Value   string // as it would be written in the environment, with secrets masked
}

// Set reads the settings as they are declared, and keeps their errors.
type Set struct {
	// Lookup works like os.LookupEnv. Preset has values for unset variables.
	Lookup func(string) (string, bool)
	Preset map[string]string

	// FromPreset names the variables that Preset supplied, and ServiceLinks those
	// that were skipped because they hold the address of a Kubernetes Service.
	FromPreset, ServiceLinks []string
	// Memory is the plan for the memory limit, and Lowered describes the settings that
	// it has lowered. The plan is known once the surfaces declare their settings.
	Memory  memory.Plan
	Lowered []string
	// Warnings are for the log.
	Warnings []string
	// Err is nil, or [Refusals] with a *VariableError for each invalid variable. It
	// never contains a token.
	Err error

	list  []declared
	place int // of the next settings in listings; 0 for the order of declaration
	// incomplete reports that a value could not be read, so its field is not what was meant.
	incomplete bool
}

type declared struct {
	Variable
	value Value
	place int
}

// Add declares a setting and reads it into v. If it is unset, v reads fallback.
func (s *Set) Add(env, fallback string, v Value, usage string) {
	s.declare(env, fallback, v, usage)
	s.read(env, cmp.Or(s.Text(env), fallback), v)
}

// Optional is like Add, but leaves v as it is if the setting is unset. unset
// describes that state.
func (s *Set) Optional(env, unset string, v Value, usage string) {
	s.declare(env, unset, v, usage)
	if text := s.Text(env); text != "" {
		s.read(env, text, v)
	}
}

func (s *Set) declare(env, fallback string, v Value, usage string) {
	d := declared{Variable{Env: env, Default: fallback, Usage: usage}, v, cmp.Or(s.place, len(s.list)+1)}
	if !isSecret(env) && !strings.HasPrefix(env, "GO") {
		name := strings.TrimPrefix(strings.TrimPrefix(env, "AEP_"), "SLUICE_")
		d.Flag = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	}
	s.list = append(s.list, d)
}

func (s *Set) read(env, text string, v Value) {
	if v.refuse != nil {
		if err := v.refuse(text); err != nil {
			s.Fail(env, err)
		}
	}
	if err := v.Parse(text); err != nil {
		s.Fail(env, err)
		s.incomplete = true
	}
	if v.doubt == nil {
		return
	}
	if err := v.doubt(text); err != nil {
		s.Warn(env + " " + err.Error())
	}
}

// ListAfter lists the next settings right after env, which is declared already.
func (s *Set) ListAfter(env string) { s.place = s.find(env).place }

// ListLast lists the next settings after all others.
func (s *Set) ListLast() { s.place = math.MaxInt }

// ListInOrder ends the effect of ListAfter and ListLast.
func (s *Set) ListInOrder() { s.place = 0 }

func (s *Set) find(env string) *declared {
	return &s.list[slices.IndexFunc(s.list, func(d declared) bool { return d.Env == env })]
}

// Value returns the current value of env, which is declared already.
func (s *Set) Value(env string) string { return s.find(env).value.Format() }

// Variables returns all settings with their current values, as they are listed.
func (s *Set) Variables() (list []Variable) {
	for _, d := range slices.SortedStableFunc(slices.Values(s.list), func(a, b declared) int { return cmp.Compare(a.place, b.place) }) {
		d.Value = d.value.Format()
		list = append(list, d.Variable)
	}
	return list
}

// AddressLimit returns the name of the first [PerAddress] limit that is set, or "".
func (s *Set) AddressLimit() string { return s.first(addressLimit) }

// HasToken reports whether any [Token] is set.
func (s *Set) HasToken() bool { return s.first(routeToken) != "" }

// ShortTokens returns the name of each [Token] that is too short for a public relay.
func (s *Set) ShortTokens() (names []string) {
	for _, d := range s.list {
		if token := d.value.token; token != nil && token.IsShort() {
			names = append(names, d.Env)
		}
	}
	return names
}

func (s *Set) first(r role) string {
	for _, d := range s.list {
		if d.value.role == r && d.value.isSet() {
			return d.Env
		}
	}
	return ""
}

// Fail keeps err for the variable, unless that has failed already. Whether a setting has
// an effect depends on others, so it is not judged after one that could not be read.
func (s *Set) Fail(env string, err error) {
	if !s.incomplete || !errors.Is(err, ErrNoEffect) {
		s.Err = Join(s.Err, &VariableError{Env: env, Err: err})
	}
}

// NoEffect fails with ErrNoEffect.
func (s *Set) NoEffect(env, why string) { s.Fail(env, fmt.Errorf("%w: %s", ErrNoEffect, why)) }

// Warn keeps a line for the log.
func (s *Set) Warn(text string) { s.Warnings = append(s.Warnings, text) }

// Explicit reports whether the environment or a flag sets a variable. A preset does not count.
func (s *Set) Explicit(env string) bool {
	text, _ := s.Lookup(env)
	return text != ""
}

// Text returns the text of a variable, or the preset's if it is unset or empty.
// Every secret is cleaned here.
func (s *Set) Text(env string) string {
	text, _ := s.Lookup(env)
	switch {
	case isSecret(env):
		secret, err := auth.CleanSecret(text)
		if err != nil {
			s.Fail(env, err)
		}
		// A shell drops the zero bytes of UTF-16, but not its byte order mark.
		if name := rawjson.ForeignEncoding([]byte(secret)); name != "" {
			s.Warn(env + " starts with the byte order mark of " + name + ", which clients do not send; save its source as UTF-8")
		}
		return secret
	case isServiceLink(env, text):
		s.ServiceLinks = append(s.ServiceLinks, env)
	case text != "":
		return text
	}
	text = s.Preset[env]
	if text != "" && !slices.Contains(s.FromPreset, env) {
		s.FromPreset = append(s.FromPreset, env)
	}
	return text
}

func isSecret(env string) bool {
	return strings.HasSuffix(env, "_TOKEN") || strings.HasSuffix(env, "_PASSWORD")
}

// isServiceLink reports whether a variable is one that Kubernetes sets for each
// Service in the namespace: NAME_PORT=tcp://10.96.12.7:8787. Its other forms
// (NAME_SERVICE_HOST, NAME_PORT_8787_TCP and so on) match no setting.
func isServiceLink(env, value string) bool {
	scheme, addr, _ := strings.Cut(value, "://")
	if !strings.HasSuffix(env, "_PORT") || !slices.Contains([]string{"tcp", "udp", "sctp"}, scheme) {
		return false
	}
	_, err := netip.ParseAddrPort(addr)
	return err == nil
}
