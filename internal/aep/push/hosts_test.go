package push

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
)

// Only texts are checked here; nothing is dialled.
// Covers R2212.
func TestAllowedEndpoints(t *testing.T) {
	listed, err := ParseHosts("Push.test, other.test:8443,[::1]:9")
	if err != nil {
		t.Fatal(err)
	}
	for endpoint, want := range map[string]bool{
		"https://fcm.googleapis.com/a": true, "https://web.push.apple.com:443/a": true,
		"https://updates.push.services.mozilla.com/a": true, "https://X.notify.windows.com/w/?token=a": true,
		"https://jmt17.google.com/fcm/send/a": true,
		"https://push.test/a":                 true, "https://other.test:8443/a": true, "https://[::1]:9/a": true,

		"": false, "http://push.test/a": false, "https://push.test:8443/a": false, "https://other.test/a": false,
		"https://www.google.com/a": false, "https://a.jmt17.google.com/a": false,
		"https://a.push.test/a": false, "https://u@push.test/a": false, "https://push.test@x.test/a": false,
		"https://fcm.googleapis.com.x.test/a": false, "https://xpush.apple.com/a": false, "https://fcm.googleapis.com:80/a": false,
		"https://ä.push.apple.com/a": false, "https://[::1%25.push.apple.com]/a": false, "https:push.test": false,
		"https://push.test/" + strings.Repeat("a", maxEndpointBytes): false,
	} {
		if _, err := hosts(listed).check(endpoint); (err == nil) != want {
			t.Errorf("%.60q: %v", endpoint, err)
		}
	}
	for _, text := range []string{"a,", "https://a", "a/b", "*.a", "a:0x", "a:99999", "u@a"} {
		if _, err := ParseHosts(text); err == nil {
			t.Errorf("the setting takes %q", text)
		}
	}
}

func FuzzAllowedEndpoints(f *testing.F) {
	f.Add("https://web.push.apple.com/a", "push.test:8443")
	f.Fuzz(func(t *testing.T, endpoint, setting string) {
		_, _ = ParseHosts(setting)
		u, err := hosts(nil).check(endpoint)
		if err != nil {
			return
		}
		if _, err := netip.ParseAddr(u.Hostname()); err == nil || !strings.HasSuffix(addressOf(u), ".com:443") {
			t.Errorf("%q is allowed", endpoint)
		}
	})
}

// Only values are classified here; nothing is dialled.
// Covers R2213.
func TestPublicAddresses(t *testing.T) {
	for want, list := range map[bool]string{
		true: "203.0.113.5 2001:db8::1 64:ff9b::203.0.113.5",
		false: "127.0.0.1 ::1 0.0.0.0 0.1.2.3 :: 10.0.0.1 172.16.0.1 192.168.0.1 169.254.0.1 100.64.0.1 224.0.0.1 255.255.255.255 " +
			"fd00::1 fe80::1%lo fec0::1%lo ::ffff:10.0.0.1 ::10.0.0.1 64:ff9b::10.0.0.1 2002:a00:1::",
	} {
		for text := range strings.FieldsSeq(list) {
			if isPublic(netip.MustParseAddr(text)) != want {
				t.Errorf("%s: want %v", text, want)
			}
		}
	}
}

// Covers R2213.
func TestOnlyAListedHostMayBePrivate(t *testing.T) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	byNumber := listener.Addr().String()
	byName := strings.Replace(byNumber, "127.0.0.1", "localhost", 1)
	if _, err := (hosts{byNumber}).dial(t.Context(), "tcp4", byName); !errors.Is(err, errNotPublic) {
		t.Errorf("a name that is not listed gets %v", err)
	}
	conn, err := (hosts{byName}).dial(t.Context(), "tcp4", byName)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
