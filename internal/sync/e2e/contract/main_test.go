package contract

import (
	"os"
	"testing"

	"github.com/sluice-relay/sluice/internal/test/fixture"
)

func TestMain(m *testing.M) { os.Exit(fixture.Main(m)) }
