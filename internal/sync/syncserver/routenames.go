package syncserver

import (
	"bytes"
	"maps"
	"slices"
)

var blobRouteName = []byte(blobPrefix + "{hash}")

// RouteNames returns the names under which responses are counted.
func RouteNames() []string {
	return append(slices.Sorted(maps.Keys(routes)), string(blobRouteName), adminPath)
}

// RouteName strips the base path, registration token and chunk hash from a path.
// The read-only result is one of RouteNames if the path has a route. Any
// goroutine.
func (s *Surface) RouteName(path []byte) []byte {
	rest, _ := s.trimBasePath(path)
	if bytes.HasPrefix(rest, []byte(blobPrefix)) {
		return blobRouteName
	}
	return rest
}
