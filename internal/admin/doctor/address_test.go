package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client"
)

// Covers R4431, R4433.
func TestTheProxyIsShownWithoutItsUserOrPassword(t *testing.T) {
	t.Setenv("NO_PROXY", "other.example")
	for value, want := range map[string]string{
		"http://ada:secret@proxy.example:3128/secret": "proxy http://proxy.example:3128",
		"http://ada:secret#@proxy.example:3128":       "proxy http://proxy.example:3128",
		`socks5://CORP\ada:secret@proxy.example`:      "proxy socks5://proxy.example",
		"http://ada:secret%@proxy.example":            "HTTPS_PROXY is not a valid URL",
		"http://ada:secret":                           "HTTPS_PROXY is not a proxy's address",
	} {
		t.Setenv("HTTPS_PROXY", value)
		c, err := client.New("https://relay.example", "")
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprint(newDoctor(t, c).checkAddress(t.Context()))
		if !strings.Contains(got, want) || strings.Contains(got, "secret") || strings.Contains(got, "ada") {
			t.Errorf("%s: %s", value, got)
		}
	}
}
