package scenario

import (
	"os/exec"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestTLSCostReportsEveryFigure(t *testing.T) {
	o, c := asServer(t, testrelay.Environ()), QuickTLSCost
	o.Peers, c.NginxConf = t.TempDir(), "../../docs/deploy/nginx.conf"
	nginx := `nginx \| \d`
	if _, err := exec.LookPath("nginx"); err != nil {
		nginx = "nginx is not installed"
	}
	wantRows(t, c.Benchmark(), o, nginx, "bun is not installed", `against Sluice without TLS \| \d`,
		`idle \| Sluice with TLS \| [^|]+ \| [1-9]`, `handshakes \| Sluice with TLS \| [^|]+ \| [^|]+ \| [1-9]`,
		`second relay \| Sluice with TLS \| [^|]+ \| [\d.]+x \| \d`)
}
