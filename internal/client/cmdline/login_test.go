package cmdline

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

// R1302
func TestGivenTokenDoesNotGoToTheDefaultLogin(t *testing.T) {
	const team = "https://relay.invalid"
	state := t.TempDir()
	e := &Env{Lookup: func(name string) (string, bool) {
		value, ok := map[string]string{"XDG_STATE_HOME": state}[name]
		return value, ok
	}}
	fixture.NoError(t, os.Mkdir(filepath.Join(state, "sluice"), 0o700))
	fixture.NoError(t, os.WriteFile(filepath.Join(state, "sluice", "logins.json"),
		[]byte(`{"version":1,"logins":[{"url":"`+team+`","token":"saved","adapter_token":"other"}]}`), 0o600))
	f := func(address, token, wantURL, wantToken string) {
		t.Helper()
		r, err := e.RelayOrLogin(&cli.Command{}, address, token)
		fixture.NoError(t, err)
		if r.String() != wantURL || r.Token != wantToken {
			t.Errorf("address %q, token %q: %q goes to %s", address, token, r.Token, r)
		}
	}
	f("", "", team, "saved")
	f(team, "given", team, "given")
	f("", "given", client.DefaultURL, "given")
}
