package aepserver

// RouteNames returns the paths under which responses are counted. It omits
// /healthz, which the relay also serves without this surface.
func RouteNames() []string {
	return []string{"/events", "/stream", "/socket", "/connections", "/sessions", "/sessions/events", "/.well-known/aep"}
}
