package client

import (
	"cmp"
	"net/http"
	"net/url"
)

// maxRequests bounds a chain of redirects, as package http does by default.
const maxRequests = 10

// checkRedirect is the redirect policy of a Relay (R2905). Package http alone
// would pass the token on to another port, scheme or subdomain. It would also
// turn a DELETE or POST into a GET, whose success proves nothing.
func checkRedirect(next *http.Request, via []*http.Request) error {
	first := via[0]
	if len(via) >= maxRequests || next.Method != first.Method {
		return http.ErrUseLastResponse
	}
	if !keepsToken(first.URL, next.URL) {
		next.Header.Del("Authorization")
	}
	return nil
}

// keepsToken reports whether two addresses have the same origin, or differ only
// in that the host upgrades http to https on the default ports.
func keepsToken(from, to *url.URL) bool {
	before, after := endpoint(from), endpoint(to)
	upgrade := before == "http:80" && after == "https:443"
	return from.Hostname() == to.Hostname() && (before == after || upgrade)
}

// endpoint returns an address's scheme and port.
func endpoint(u *url.URL) string {
	return u.Scheme + ":" + cmp.Or(u.Port(), DefaultPort(u.Scheme))
}

// RedirectAdvice says where a response redirects to, or where a redirect has led
// to it. It is "" if there was no redirect.
func RedirectAdvice(resp *http.Response) string {
	if resp.StatusCode/100 == 3 {
		return "redirected to " + Clean(resp.Header.Get("Location")) + ", which is not followed"
	}
	last := resp.Request
	if last == nil || last.Response == nil {
		return ""
	}
	text := "redirected to " + Clean(plain(last.URL))
	if resp.StatusCode == http.StatusUnauthorized && last.Header.Get("Authorization") == "" {
		text += ", which does not get the token: if the relay has moved there, use its new address"
	}
	return text
}
