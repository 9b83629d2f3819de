package main

import (
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/admin/doctor"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

func TestDoctorLastHour(t *testing.T) {
	admin := "127.0.0.1:" + testrelay.FixedPort(t)
	p := startProcess(t, "", "SLUICE_ADMIN="+admin, "SLUICE_DATA="+t.TempDir(), testrelay.Access(t, `grant = [
		{name = "ops", token = "secret-ops", may = ["operate", "publish"]},
		{name = "blue", token = "secret-blue", fleet = "blue", may = ["operate"]},
		{name = "wall", token = "secret-wall", may = ["observe"]},
	]`))
	event := strings.NewReader(relaytest.Event{Session: "deploy-7"}.JSON())
	if o := runClient(t, event, []string{"AEP_TOKEN=secret-ops"}, (*app).emitCommand, "emit", "--url", p.addr); o.code != exitOK {
		t.Fatal(o.stderr)
	}
	f := func(token string, code int, want string, args ...string) {
		t.Helper()
		o := runClient(t, nil, []string{"AEP_TOKEN=" + token}, (*app).doctorCommand,
			append([]string{"doctor", "--last-hour", "--timeout", "1m", "--url", p.addr}, args...)...)
		if text := o.stdout + o.stderr; o.code != code || !strings.Contains(text, want) || strings.Contains(text, "secret-") {
			t.Errorf("%q %v: exit %d, want %d and %q:\n%s", token, args, o.code, code, want, text)
		}
	}
	f("secret-ops", exitOK, "deploy-7", "--admin", admin)
	f("secret-ops", exitOK, `"hour":{"started":`, "--admin", admin, "--json")
	f("secret-blue", exitOK, "Fleet blue only", "--admin", admin)
	f("secret-wall", exitFailed, "operate", "--admin", admin)
	f("secret-wrong", exitFailed, "AEP_TOKEN", "--admin", admin)
	f("", exitFailed, "AEP_TOKEN", "--admin", admin)
	f("secret-ops", exitFailed, "--admin", "--admin", p.addr)
	f("secret-ops", exitUsage, "needs the admin listener", "--admin", "off")
	f("secret-ops", exitUsage, "--publish", "--admin", admin, "--publish")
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
