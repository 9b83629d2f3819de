//go:build unix

package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

var (
	// relayVariable matches a NAME=value that may be meant for the relay, and captures the name and its prefix.
	relayVariable = regexp.MustCompile(`(?s)^((SLUICE|AEP|AEPWS|SYNC|FIREHOSE)_[A-Z0-9_]*)=.`)
	// developerVariable matches the names that this project's Makefile, scripts and tests use.
	developerVariable = regexp.MustCompile(`^(AEP_LIVE_JS|SLUICE_((AGENTS|TEST)(_\w+)?|TEAM_(FIRST_)?DIST\w*|ARM|(ISOLATED_)?BIN|CASE|CLIENTS|EMULATOR|EXE|` +
		`GITLEAKS|KILLS|LITESTREAM|LIVE_JS|MUTATION|NATS_SERVER|NFPM|NODE|OUTSIDE_MISSING|PEBBLE|PEERS|PICTURES|SLOW|SOAK|WEBKIT_DRIVER|WINE|WSTEST))$`)
)

// unknownVariables returns a warning for each variable that no command's help names,
// except those that Misspelled reports (R1344). A warning never quotes a value.
func (a *app) unknownVariables(serve *cli.Command, serves func(surface string) bool) (warnings []string) {
	misspelled := a.Misspelled(serve)
	for _, pair := range a.Environ {
		match := relayVariable.FindStringSubmatch(pair)
		if match == nil || cmdline.IsExpected(serve, pair) {
			continue
		}
		name, prefix := match[1], match[2]
		foreign := (prefix == "SYNC" || prefix == "FIREHOSE") && !serves(strings.ToLower(prefix)) // other programs use these too
		reported := slices.ContainsFunc(misspelled, func(warning string) bool { return strings.HasPrefix(warning, name+" ") })
		if !foreign && !reported && !developerVariable.MatchString(name) {
			warnings = append(warnings, name+" is not a setting and is ignored; see sluice serve --help")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}
