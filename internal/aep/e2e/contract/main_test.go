package contract

import (
	"os"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/overtls"
)

func TestMain(m *testing.M) { os.Exit(fixture.Main(m)) }

// "make test-tls" runs all tests of this package over TLS. This one always does.
func TestOverTLS(t *testing.T) {
	overtls.Force(t)
	TestRepeatedEventIsLiveAgainButReplayedOnce(t)
}
