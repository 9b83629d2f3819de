package main

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin/doctor"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
	"github.com/sluice-relay/sluice/internal/testrig/relaytest"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestDoctorLastHour(t *testing.T) {
	admin := "127.0.0.1:" + testrelay.FixedPort(t)
	p := cmdtest.Serve(t, "SLUICE_ADMIN="+admin, "SLUICE_DATA="+t.TempDir(), testrelay.Access(t, `grant = [
		{name = "ops", token = "secret-ops", may = ["operate", "publish"]},
		{name = "blue", token = "secret-blue", fleet = "blue", may = ["operate"]},
		{name = "wall", token = "secret-wall", may = ["observe"]},
	]`))
	event := strings.NewReader(relaytest.Event{Session: "deploy-7"}.JSON())
	if o := sluice.Run(t, event, []string{"AEP_TOKEN=secret-ops"}, "emit", "--url", p.Addr); o.Code != cmdline.ExitOK {
		t.Fatal(o.Stderr)
	}
	f := func(token string, code int, want string, args ...string) {
		t.Helper()
		o := sluice.Run(t, nil, []string{"AEP_TOKEN=" + token},
			append([]string{"doctor", "--last-hour", "--timeout", "1m", "--url", p.Addr}, args...)...)
		if text := o.Stdout + o.Stderr; o.Code != code || !strings.Contains(text, want) || strings.Contains(text, "secret-") {
			t.Errorf("%q %v: exit %d, want %d and %q:\n%s", token, args, o.Code, code, want, text)
		}
	}
	f("secret-ops", cmdline.ExitOK, "deploy-7", "--admin", admin)
	f("secret-ops", cmdline.ExitOK, `"hour":{"started":`, "--admin", admin, "--json")
	f("secret-blue", cmdline.ExitOK, "Fleet blue only", "--admin", admin)
	f("secret-wall", cmdline.ExitFailed, "operate", "--admin", admin)
	f("secret-wrong", cmdline.ExitFailed, "AEP_TOKEN", "--admin", admin)
	f("", cmdline.ExitFailed, "AEP_TOKEN", "--admin", admin)
	f("secret-ops", cmdline.ExitFailed, "--admin", "--admin", p.Addr)
	f("secret-ops", cmdline.ExitUsage, "needs the admin listener", "--admin", "off")
	f("secret-ops", cmdline.ExitUsage, "--publish", "--admin", admin, "--publish")
}

func TestDoctorLastHourDoesNotGuessTheAdminListener(t *testing.T) {
	relay, err := client.New("127.0.0.1:9000", "secret")
	if err != nil {
		t.Fatal(err)
	}
	if checkLastHour(doctor.Options{Relay: relay, Admin: doctor.DefaultAdmin}) == nil {
		t.Error("the token of a relay on another port would go to the default admin listener")
	}
}
