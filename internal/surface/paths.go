package surface

import (
	"strings"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// Reserved returns the paths that routes reserve.
func Reserved(routes []Route) (paths []string) {
	for _, r := range routes {
		if r.Reserves != "" {
			paths = append(paths, r.Reserves)
		}
	}
	return paths
}

// WarnOfOverlap warns if path, from the variable env, equals, contains or lies
// below one of the routes.
func WarnOfOverlap(s *settings.Set, env, path string, routes []Route) {
	for _, r := range routes {
		if strings.HasPrefix(path+"/", r.Path+"/") || strings.HasPrefix(r.Path, path+"/") {
			s.Warn(env + ": " + settings.Quote(path) + " overlaps the route " + r.Path + " and may hide it; choose another path")
			return
		}
	}
}
