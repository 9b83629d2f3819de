//go:build unix

package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
)

var (
	// relayVariable matches a NAME=value that may be meant for the relay, and captures the name and its prefix.
	relayVariable = regexp.MustCompile(`(?s)^((SLUICE|AEP|AEPWS|SYNC|FIREHOSE)_[A-Z0-9_]*)=.`)
	// kubernetesVariable matches what Kubernetes sets for each Service, as NAME=value.
	kubernetesVariable = regexp.MustCompile(`^\w+_(SERVICE_(HOST|PORT\w*)=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)
	// developerVariable matches the names that this project's Makefile, scripts and tests use.
	developerVariable = regexp.MustCompile(`^(AEP_LIVE_JS|SLUICE_((AGENTS|TEST)(_\w+)?|TEAM_(FIRST_)?DIST\w*|ARM|(ISOLATED_)?BIN|CASE|CLIENTS|EMULATOR|` +
		`GITLEAKS|KILLS|LITESTREAM|LIVE_JS|MUTATION|NATS_SERVER|NFPM|NODE|OUTSIDE_MISSING|PEBBLE|PEERS|PICTURES|SLOW|SOAK|WSTEST))$`)
)

// unknownVariables returns a warning for each variable that no command's help names,
// except those that Misspelled reports (R1344). A warning never quotes a value.
func (a *app) unknownVariables(serve *cli.Command, serves func(surface string) bool) (warnings []string) {
	help := a.Misspelled(serve)
	_ = serve.Root().Walk(func(cmd *cli.Command) error { // the visitor never fails
		help = append(help, cmd.Description)
		for _, f := range cmd.Flags {
			if doc, ok := f.(cli.DocGenerationFlag); ok {
				help = append(help, doc.GetUsage())
			}
		}
		return nil
	})
	named := strings.FieldsFunc(strings.Join(help, " "), func(c rune) bool { return c != '_' && (c < 'A' || c > 'Z') && (c < '0' || c > '9') })
	for _, pair := range a.Environ {
		match := relayVariable.FindStringSubmatch(pair)
		if match == nil || kubernetesVariable.MatchString(pair) {
			continue
		}
		name, prefix := match[1], match[2]
		foreign := (prefix == "SYNC" || prefix == "FIREHOSE") && !serves(strings.ToLower(prefix)) // other programs use these too
		if !foreign && !developerVariable.MatchString(name) && !slices.Contains(named, name) {
			warnings = append(warnings, name+" is not a setting and is ignored; see sluice serve --help")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}
