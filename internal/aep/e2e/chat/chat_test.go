package chat

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/manual"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

var packages = nodetest.Packages{Example: "chat", Names: []string{"playwright-core"}}

func TestTheManualQuotesTheExample(t *testing.T) {
	quotations := regexp.MustCompile("(?s)<!-- example: skip quoted from (\\S+) -->\n```\\w+\n(.*?)```").FindAllStringSubmatch(manual.Page(t, "chat.md"), -1)
	if len(quotations) == 0 {
		t.Fatal("docs/chat.md quotes nothing")
	}
	for _, quotation := range quotations {
		name, code := quotation[1], quotation[2]
		// The manual leaves out the lines that only give types.
		file := regexp.MustCompile(`(?m)^/\*\* @param .*\n`).ReplaceAllString(manual.Page(t, "examples/chat/"+name), "")
		for paragraph := range strings.SplitSeq(code, "\n\n") {
			if !strings.Contains(file, paragraph) {
				t.Errorf("%s lacks this code of docs/chat.md:\n%s", name, paragraph)
			}
		}
	}
}

func TestChatInChromium(t *testing.T) {
	modules := packages.Modules(t)
	root, err := filepath.Abs(manual.Path(t, ".."))
	if err != nil {
		t.Fatal(err)
	}
	key, access := signingKey(t)
	settings := []string{access, "SLUICE_SURFACES=aep", "SLUICE_HISTORY=1GiB", "SLUICE_DATA=" + t.TempDir(), "AEP_PORT=" + testrelay.FixedPort(t)}
	relay := testrelay.SpawnKilled(t, settings...)
	script := nodetest.Run(t, modules, map[string]any{
		"root": root, "key": key, "relay": "http://" + relay.Addr, "devtools": nodetest.OpenBrowser(t),
		"bundle": regexp.MustCompile(`esbuild page\.jsx .*`).FindString(manual.Page(t, "chat.md")), "slow": slow.On(),
	}, "main.mjs", "approvals.mjs", "controls.mjs", "faults.mjs", "messages.mjs", "user.mjs", "site.mjs", "paced.mjs")

	var line string
	for script.Next(&line); line != "passed"; script.Next(&line) {
		switch line {
		case "busy":
		case "kill":
			relay.Kill()
		case "start":
			relay = testrelay.SpawnKilled(t, settings...)
		default:
			t.Log(line)
		}
	}
	testrelay.CheckLog(t, relay)
}

func TestTheTransportMendsOrReportsAGap(t *testing.T) {
	root, err := filepath.Abs(manual.Path(t, ".."))
	if err != nil {
		t.Fatal(err)
	}
	var line string
	nodetest.Run(t, packages.Modules(t), root, "gaps.mjs").Next(&line)
	if line != "passed" {
		t.Error(line)
	}
}

func TestTheTokenRoutesSignNothingWithoutAUser(t *testing.T) {
	modules := packages.Modules(t)
	root, err := filepath.Abs(manual.Path(t, ".."))
	if err != nil {
		t.Fatal(err)
	}
	key, access := signingKey(t)
	relay := testrelay.SpawnKilled(t, access, "SLUICE_SURFACES=aep")
	options := map[string]string{"root": root, "key": key, "relay": "http://" + relay.Addr}
	script := nodetest.Run(t, modules, options, "nobody.mjs", "site.mjs")
	for line := ""; line != "passed"; {
		script.Next(&line)
	}
}

// signingKey returns a private key in PEM, and the setting that trusts it.
func signingKey(t *testing.T) (key, access string) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	privateDER, privateErr := x509.MarshalPKCS8PrivateKey(private)
	publicDER, publicErr := x509.MarshalPKIXPublicKey(public)
	path := filepath.Join(t.TempDir(), "sluice.key.pub")
	err = os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: publicDER}), 0o600)
	if err := errors.Join(privateErr, publicErr, err); err != nil {
		t.Fatal(err)
	}
	key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: privateDER}))
	return key, testrelay.Access(t, fmt.Sprintf("[[issuer]]\nkeys = %q", path))
}
