package scenario

import (
	"io"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestTLSCostReportsEveryFigure(t *testing.T) {
	o := testOptions(t, testrelay.Environ())
	o.Peers, o.NginxConf = t.TempDir(), "../../docs/deploy/nginx.conf"
	var out strings.Builder
	if err := QuickTLSCost.Run(t.Context(), o, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	nginx := `nginx \| \d`
	if _, err := exec.LookPath("nginx"); err != nil {
		nginx = "nginx is not installed"
	}
	for _, row := range []string{
		nginx, "bun is not installed", `Bun with TLS \| not measured`, `against \| Sluice without TLS \| \d`,
		`heap .* \| Sluice with TLS \| [1-9]`, `afterwards \(ms\) \| \d`, `still open at the end \| [1-9]`, `meanwhile / before \| \d`,
	} {
		if !regexp.MustCompile(row).MatchString(out.String()) {
			t.Errorf("no %s in\n%s", row, &out)
		}
	}
}

func TestNginxConfNamesWhatItCannotReplace(t *testing.T) {
	if _, err := nginxConf("server 127.0.0.1:8787; listen 8443;", site{}); err == nil || !strings.Contains(err.Error(), "listen 443") {
		t.Errorf("got %v", err)
	}
}
