package transport

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"golang.org/x/net/http/httpproxy"
)

// environment returns the proxies of variables that are given as NAME=value.
func environment(variables ...string) proxies {
	return readProxies(func(name string) string {
		for _, v := range variables {
			if value, ok := strings.CutPrefix(v, name+"="); ok {
				return value
			}
		}
		return ""
	})
}

// spell returns a proxy with its user and password as the proxy gets them.
func spell(proxy *url.URL) string {
	if proxy == nil {
		return "none"
	}
	password, _ := proxy.User.Password()
	return fmt.Sprintf("%s|%s|%s|%s", proxy.Scheme, proxy.User.Username(), password, proxy.Host)
}

// goChooses returns the proxy that Go's own code takes for an https address.
func goChooses(value, exceptions, host string) *url.URL {
	config := httpproxy.Config{HTTPSProxy: value, NoProxy: exceptions}
	proxy, _ := config.ProxyFunc()(&url.URL{Scheme: "https", Host: host})
	return proxy
}

var proxyValues = []struct {
	value, want string
	isIgnored   bool
}{
	// Go reads these correctly.
	{"proxy", "http|||proxy", false},
	{":3128", "http|||:3128", false},
	{"proxy:3128/", "http|||proxy:3128", false},
	{"HTTPS://[fd00::1]:3128", "https|||[fd00::1]:3128", false},
	{"socks5h://ada:p%23w@proxy", "socks5h|ada|p#w|proxy", false},
	{"ada:pw@proxy:3128", "http|ada|pw|proxy:3128", false},
	{"http://ada@corp:p@w@proxy:3128", "http|ada@corp|p@w|proxy:3128", false},
	{"http://ada:pw@proxy:3128/a?b#c", "http|ada|pw|proxy:3128", false},
	{"http://proxy:3128/a@b", "http|||proxy:3128", false},
	// Go takes the scheme, the user or nothing for the host.
	{"http://ada:p#w@proxy:3128", "http|ada|p#w|proxy:3128", false},
	{"https://ada:p/w@proxy", "https|ada|p/w|proxy", false},
	{"socks5://ada:p?w@proxy:1080/", "socks5|ada|p?w|proxy:1080", false},
	{"http://ada:123#w@proxy", "http|ada|123#w|proxy", false},
	{"http://ada:123/w@proxy:3128", "http|ada|123/w|proxy:3128", false},
	{"http://ada:/w@proxy", "http|ada|/w|proxy", false},
	{"http://ada:p@w#x@proxy", "http|ada|p@w#x|proxy", false},
	{"http://a#da:p%40w@proxy", "http|a#da|p@w|proxy", false},
	{`http://CORP\ada:p w@proxy`, `http|CORP\ada|p w|proxy`, false},
	{"http://ada:pä@proxy", "http|ada|pä|proxy", false},
	{"ada:p#w@proxy:3128", "http|ada|p#w|proxy:3128", false},
	{"http://proxy:3128 ", "http|||proxy:3128", false},
	{"http://ada:pw", "none", false},
	{"http://ada:p#w@", "none", false},
	{"http:/proxy:3128", "none", false},
	{`"http://ada:pw@proxy:3128"`, "none", false},
	// Go ignores these.
	{"http://ada:100%@proxy:3128", "http|ada|100%|proxy:3128", true},
	{"http://ada:%zz%21@proxy", "http|ada|%zz!|proxy", true},
	{`CORP\ada:pw@proxy:3128`, `http|CORP\ada|pw|proxy:3128`, true},
	{" http://proxy:3128\r", "http|||proxy:3128", true},
	{"http://ada:100%@proxy:port", "none", true},
}

// Covers R4430.
func TestProxyValues(t *testing.T) {
	for _, c := range proxyValues {
		if proxy, isIgnored := parseProxy(c.value); spell(proxy) != c.want || isIgnored != c.isIgnored {
			t.Errorf("%q is %s, ignored: %t", c.value, spell(proxy), isIgnored)
		}
	}
}

func FuzzParseProxy(f *testing.F) {
	for _, c := range proxyValues {
		f.Add(c.value, "p#/?@ \\w")
	}
	f.Fuzz(func(t *testing.T, value, password string) {
		proxy, isIgnored := parseProxy(value)
		standard := goChooses(value, "", "relay.example")
		if value != "" && isIgnored != (standard == nil) {
			t.Errorf("ignored: %t, but Go has %v", isIgnored, standard)
		}
		if proxy != nil && *proxy != (url.URL{Scheme: proxy.Scheme, User: proxy.User, Host: proxy.Host}) {
			t.Errorf("%#v has more than a scheme, a user and a host", proxy)
		}
		isSound := standard != nil && standard.Host != "" && standard.String() == standard.Scheme+"://"+standard.Host
		if isSound && spell(proxy) != spell(standard) {
			t.Errorf("got %s, but Go has %s", spell(proxy), spell(standard))
		}
		proxy, _ = parseProxy("http://ada:" + password + "@proxy:3128")
		if want := "http|ada|" + unescape(password) + "|proxy:3128"; spell(proxy) != want {
			t.Errorf("got %q, want %q", spell(proxy), want)
		}
	})
}

// Covers R4430.
func TestNoProxyMeansWhatItMeansToGo(t *testing.T) {
	entries := []string{
		"", "*", " * ", "a,*", "example", ".example", "*.example", "*example", "RELAY.example", "lay.example", ".relay.example",
		"relay.example.", "relay.example:443", "relay.example:8443", "relay.example:", ":443", ".", "*.", "a b", "a, relay.example",
		"192.0.2.1", "192.0.2.1:8443", "192.0.2.0/24", "2.1", "::ffff:192.0.2.1", "2001:db8::1", "[2001:db8::1]", "[2001:db8::1]:443",
		"2001:db8::/32", "0.0.0.0/0", "bücher.example", ".bücher.example", "xn--bcher-kva.example",
	}
	hosts := []string{
		"relay.example", "Relay.Example:8443", "relay.example.", "a.relay.example", "192.0.2.1", "192.0.2.1:8443", "[::ffff:192.0.2.1]",
		"[2001:db8::1]", "[2001:db8::1]:8443", "Bücher.example", "a.xn--bcher-kva.example", "a.192.0.2.1",
	}
	for _, exceptions := range entries {
		p := environment("HTTPS_PROXY=proxy", "NO_PROXY="+exceptions)
		for _, host := range hosts {
			got := p.variableFor(&url.URL{Scheme: "https", Host: host}).url
			if want := goChooses("proxy", exceptions, host); spell(got) != spell(want) {
				t.Errorf("%s with %q: got %v, want %v", host, exceptions, got, want)
			}
		}
	}
}

// Covers R4430, R4432.
func TestChoiceOfAProxy(t *testing.T) {
	f := func(address, want string, variables ...string) {
		t.Helper()
		u, _ := url.Parse(address)
		proxy, err := environment(variables...).choose(&http.Request{URL: u})
		if got := fmt.Sprint(proxy, err); !strings.HasPrefix(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s with %q: got %s, want %s", address, variables, got, want)
		}
	}
	const direct = "<nil> <nil>"
	f("https://relay.example", "http://upper ", "https_proxy=lower", "HTTPS_PROXY=upper")
	f("https://relay.example", "http://lower ", "https_proxy=lower", "HTTPS_PROXY=")
	f("https://relay.example", direct, "HTTP_PROXY=a", "ALL_PROXY=a")
	f("http://relay.example", direct, "HTTPS_PROXY=a")
	f("http://relay.example", direct, "HTTP_PROXY=a", "no_proxy=relay.example:80")
	f("http://relay.example", "http://a ", "HTTP_PROXY=a", "no_proxy=*", "NO_PROXY=other")
	f("http://relay.example", "<nil> a CGI program", "HTTP_PROXY=a", "REQUEST_METHOD=GET")
	f("http://relay.example", "<nil> http_proxy is not", "http_proxy=http://ada:secret")
	for _, host := range []string{
		"localhost", "LocalHost.", "a.b.LOCALHOST", "a.localhost.:1", "127.8.9.1", "127.0.0.1.", "[::1]", "[::1%25lo]",
		"[::FFFF:127.0.0.1]", "0.0.0.0", "[::]", "[0::0]", "[::ffff:0.0.0.0]",
	} {
		f("http://"+host, direct, "HTTP_PROXY=a")
		f("https://"+host, direct, "HTTPS_PROXY=http://ada:secret")
	}
	for _, host := range []string{"notlocalhost", "localhost.example", "127.0.0.1.example", "0.0.0.1", "[::2]"} {
		f("http://"+host, "http://a ", "HTTP_PROXY=a")
	}
}
