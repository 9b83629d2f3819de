package transport

import (
	"net/url"
	"regexp"
	"strings"
)

var (
	schemePrefix  = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)
	percentEscape = regexp.MustCompile(`%[0-9A-Fa-f]{2}`)
)

// parseProxy reads the value of a proxy variable. The proxy has only a scheme, a user and a
// host, or is nil if the value names none. There is no error, because it would quote the value.
// isIgnored reports whether Go takes the value for no proxy at all.
func parseProxy(value string) (proxy *url.URL, isIgnored bool) {
	standard, isIgnored := parseAsGo(value)
	unescaped := parseUnescaped(value)
	if standard == nil {
		return unescaped, isIgnored
	}
	// Go ends the host at the first "/", "?" or "#", even within a password. Then an "@" follows.
	rest := standard.EscapedPath() + standard.RawQuery + standard.EscapedFragment()
	// But in http://proxy:3128/a@b, the "@" is part of a path: only Go's reading has a port.
	isPath := standard.Port() != "" && standard.Path != "" && unescaped != nil && unescaped.Port() == ""
	if strings.Contains(rest, "@") && !isPath {
		return unescaped, false
	}
	return &url.URL{Scheme: standard.Scheme, User: standard.User, Host: standard.Host}, false
}

// parseAsGo returns what http.ProxyFromEnvironment makes of a value, or nil if that has no real host.
func parseAsGo(value string) (proxy *url.URL, isIgnored bool) {
	whole, err := url.Parse(value)
	if err == nil && whole.Scheme != "" && whole.Host != "" {
		return whole, false
	}
	prefixed, prefixedErr := url.Parse("http://" + value)
	if prefixedErr != nil {
		return nil, err != nil
	}
	hostIsScheme := prefixed.User == nil && strings.HasSuffix(prefixed.Host, ":") && prefixed.Path != ""
	if hostIsScheme || prefixed.Host == "" {
		return nil, false
	}
	return prefixed, false
}

// parseUnescaped reads [scheme://][user[:password]@]host[:port], where all before the
// last "@" is the user and the password. It returns nil if the rest is no host.
func parseUnescaped(value string) *url.URL {
	value = strings.TrimSpace(value)
	prefix := schemePrefix.FindString(value)
	address := value[len(prefix):]
	if prefix == "" {
		prefix = "http://"
	}
	var user *url.Userinfo
	if at := strings.LastIndex(address, "@"); at >= 0 {
		name, password, _ := strings.Cut(address[:at], ":")
		user = url.UserPassword(unescape(name), unescape(password))
		address = address[at+1:]
	}
	u, err := url.Parse(prefix + address)
	if err != nil || u.Hostname() == "" || strings.HasSuffix(u.Host, ":") {
		return nil
	}
	return &url.URL{Scheme: u.Scheme, User: user, Host: u.Host}
}

// unescape decodes each %XX, and leaves any other "%" alone.
func unescape(text string) string {
	return percentEscape.ReplaceAllStringFunc(text, func(escape string) string {
		decoded, _ := url.PathUnescape(escape) // it is valid
		return decoded
	})
}
