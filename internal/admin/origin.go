package admin

import (
	"net/http"
	"net/url"
	"strings"
)

// Path prefixes of the operator's page.
const (
	apiPrefix    = "/api/"
	assetsPrefix = "/assets/"
)

// refusal returns why a request is not served, or "" (R38, R682).
func (s *Server) refusal(r *http.Request) string {
	// The server refuses HTTP/1.1 without Host, so only HTTP/1.0 can lack it.
	host, hasHost := []byte(r.Host), r.Host != "" || r.ProtoAtLeast(1, 1)
	switch {
	case s.guard.Check(nil, false, host, hasHost) != nil:
		return textHost
	case strings.HasPrefix(r.URL.Path, assetsPrefix):
		// They hold no data, and behind a proxy, modules come with its Origin.
	case strings.HasPrefix(r.URL.Path, apiPrefix):
		if !s.sameOrigin(r) {
			return textOrigin
		}
	default:
		for _, origin := range r.Header.Values("Origin") {
			if s.guard.Check([]byte(origin), true, host, hasHost) != nil {
				return textOrigin
			}
		}
	}
	return ""
}

// sameOrigin reports whether a request comes from the listener's own page, or
// from no page. Unlike http.CrossOriginProtection, it also covers GET.
func (s *Server) sameOrigin(r *http.Request) bool {
	// Browsers send this over HTTPS and to loopback, and pages cannot set it. It
	// stays true when a proxy rewrites Host.
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin" || site == "none"
	}
	// Without a token, trusting a proxy's host would allow DNS rebinding through it.
	forwarded := ""
	if s.cfg.Auth.Enabled() {
		forwarded = r.Header.Get("X-Forwarded-Host")
	}
	for _, origin := range r.Header.Values("Origin") {
		u, err := url.Parse(origin)
		if err != nil || u.Host == "" || (!strings.EqualFold(u.Host, r.Host) && !strings.EqualFold(u.Host, forwarded)) {
			return false
		}
	}
	return true
}
