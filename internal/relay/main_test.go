package relay_test

import (
	"os"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/fixture"
)

func TestMain(m *testing.M) { os.Exit(fixture.Main(m)) }
