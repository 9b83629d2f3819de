package adaptercmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/adapter/hooks"
	"github.com/sluice-relay/sluice/internal/client"
)

// maxNamedSessions bounds the sessions in a line. --json has them all.
const maxNamedSessions = 3

// describeChannels returns one line for the sessions in Codex's daemon, and one for
// each reason why others are not.
func describeChannels(channels []hooks.Channel) (lines []string) {
	sessions := map[string][]string{}
	for _, c := range channels {
		sessions[c.Reason] = append(sessions[c.Reason], client.Clean(c.Session))
	}
	for _, reason := range slices.Sorted(maps.Keys(sessions)) {
		all := sessions[reason]
		names := strings.Join(all[:min(len(all), maxNamedSessions)], ", ")
		if more := len(all) - maxNamedSessions; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		if reason == "" {
			lines = append(lines, "through the daemon: "+names)
		} else {
			lines = append(lines, "through hooks only: "+names+" ("+reason+")")
		}
	}
	return lines
}
