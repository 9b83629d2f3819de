package config

import (
	"slices"
	"strings"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// mainSettings are the few that most users need, in the order of the listings.
var mainSettings = []string{
	settings.EnvToken, EnvAccess, "AEP_HOST", EnvPort, "SLUICE_DOMAIN", "SLUICE_HISTORY", settings.EnvData, settings.EnvSurfaces, "SLUICE_DELAY",
}

// Groups divides [Variables] for the help and the manual (R1345): the main
// settings, the relay's other ones, and those of the three other protocols.
func Groups() (main, more, protocols []settings.Variable) {
	main = make([]settings.Variable, len(mainSettings))
	for _, v := range Variables() {
		surface, _, _ := strings.Cut(v.Usage, ": ")
		switch i := slices.Index(mainSettings, v.Env); {
		case i >= 0:
			main[i] = v
		case surface == "sync", surface == "firehose", surface == "aepws":
			protocols = append(protocols, v)
		default:
			more = append(more, v)
		}
	}
	return main, more, protocols
}
