package adaptercmd

import (
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/aepcmd"
	"github.com/sluice-relay/sluice/internal/testrig/cmdtest"
)

// sluice also has the commands that show a session and answer its questions.
var sluice = cmdtest.With(Commands, aepcmd.Commands)

func TestMain(m *testing.M) { cmdtest.Main(m, sluice.Main) }
