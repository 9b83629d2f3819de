package firehosecmd

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

var sluice = cmdtest.With(Commands)

func TestMain(m *testing.M) { cmdtest.Main(m, sluice.Main) }
