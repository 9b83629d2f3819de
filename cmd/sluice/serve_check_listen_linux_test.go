package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/relay/config"
)

// Covers R1511.
func TestCheckRefusesAddressesThatCannotBeOpened(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.1")
	n := network{firstPort: 1024, own: []netip.Addr{own}, resolve: func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host == "relay.test" {
			return []netip.Addr{own}, nil
		}
		addr, err := netip.ParseAddr(host)
		if err != nil {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{addr}, nil
	}}
	const tls = "SLUICE_DOMAIN=relay.test SLUICE_ACME_DIRECTORY=https://127.0.0.1:9/dir "
	for variables, want := range map[string]string{
		"AEP_HOST=0.0.0.0":                "<nil>",
		"AEP_HOST=127.0.0.2":              "<nil>",
		"AEP_HOST=relay.test":             "<nil>",
		"AEP_HOST=unix:/a/b AEP_PORT=80":  "<nil>",
		"AEP_HOST=relya.test":             "AEP_HOST: no such host",
		"AEP_HOST=192.0.2.2":              `AEP_HOST: "192.0.2.2" is not an address of this machine`,
		"AEP_PORT=80":                     "AEP_PORT: the relay cannot open port 80",
		tls + "SLUICE_TLS_HOST=192.0.2.1": "<nil>",
		tls + "SLUICE_TLS_HOST=192.0.2.2": "SLUICE_TLS_HOST: ",
	} {
		env := map[string]string{"AEP_TOKEN": operatorToken}
		for pair := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(pair, "=")
			env[name] = value
		}
		cfg, err := config.FromMap(env)
		if err != nil {
			t.Fatalf("%s: %v", variables, err)
		}
		if got := fmt.Sprint(n.checkListeners(cfg)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", variables, got, want)
		}
	}

	m := newPackaged(t, os.Geteuid())
	m.write("etc/sluice/sluice.env", "AEP_HOST=203.0.113.77") // reserved for documentation
	m.expect("serve --service --check", cmdline.ExitUsage, "AEP_HOST", "not an address of this machine")
}
