package js_test

import (
	"math/rand/v2"
	"os/exec"
	"strconv"
	"testing"
)

// runNode runs a script that prints "passed". The black-box suite in internal/test/clients
// covers the rest of the client.
func runNode(t *testing.T, args ...string) {
	t.Helper()
	if exec.Command("node", "-e", "assert(parseInt(process.versions.node) >= 26)").Run() != nil {
		t.Skip("Node 26 or later is not installed")
	}
	out, err := exec.CommandContext(t.Context(), "node", args...).CombinedOutput()
	if err != nil || string(out) != "passed\n" {
		t.Fatalf("node %v: %v\n%s", args, err, out)
	}
}

func TestParsersWithRandomInput(t *testing.T) {
	seed := strconv.Itoa(rand.IntN(1<<30) + 1)
	runNode(t, "testdata/parsers.mjs", seed)
}

// Covers R4880.
func TestLongIntegersKeepTheirDigits(t *testing.T) {
	seed := strconv.Itoa(rand.IntN(1<<30) + 1)
	runNode(t, "testdata/integers.mjs", seed)
}

// Covers R4095.
func TestOnlyDataFramesEndASilence(t *testing.T) {
	seed := strconv.Itoa(rand.IntN(1<<30) + 1)
	runNode(t, "testdata/frames.mjs", seed)
}

// Covers R4850, R4851.
func TestMissingValuesAndUnknownOptionsAreRefused(t *testing.T) {
	runNode(t, "testdata/options.mjs")
}

func TestAFollowDoesNotKeepLongIDs(t *testing.T) {
	runNode(t, "--expose-gc", "testdata/longids.mjs")
}

// Covers R4600, R4601, R4602, R4841.
func TestTheClientUsesWhatItsHostCanDo(t *testing.T) {
	runNode(t, "testdata/hosts.mjs")
}

// Covers R4602.
func TestARuntimeWithoutWebSocketIsNamed(t *testing.T) {
	runNode(t, "testdata/nosocket.mjs")
}

// Covers R4602.
func TestAnOldNodeIsRefused(t *testing.T) {
	runNode(t, "testdata/oldnode.mjs")
}

// R3342
func TestAStreamReconnectsWhenABrowserComesOnline(t *testing.T) {
	runNode(t, "testdata/online.mjs")
}

// R3354
func TestAClientKeepsAsManySessionsAsItCanClaim(t *testing.T) {
	runNode(t, "testdata/claims.mjs")
}

// R3402, R3404
func TestRepliesAtTheirLimits(t *testing.T) {
	runNode(t, "testdata/replies.mjs")
}

// Covers R4090, R4091, R4092, R4094, R4095.
func TestTheWindowOnASimulatedClock(t *testing.T) {
	runNode(t, "testdata/window.mjs")
}

// Covers R4610, R4611, R4612.
func TestAKeptTokenStandsInOnlyForItsOwnUser(t *testing.T) {
	runNode(t, "testdata/keptoken.mjs")
}

// Covers R4613.
func TestACommandsTimeStartsAgainWithEachStep(t *testing.T) {
	runNode(t, "testdata/slowcommand.mjs")
}

// Covers R2763, R4760.
func TestReturnAndThrowEndAQuietReader(t *testing.T) {
	runNode(t, "testdata/stop.mjs")
}

// Covers R2763.
func TestBunsLimitOfRequestsIsNamed(t *testing.T) {
	runNode(t, "testdata/requestlimit.mjs")
}

// Covers R4760.
func TestAWatchYieldsAtAPauseAndInAnOutage(t *testing.T) {
	runNode(t, "testdata/watch.mjs")
}

// Covers R2755.
func TestNodeJoinsOnlyTheWritesOfABacklogOrACommand(t *testing.T) {
	runNode(t, "testdata/joining.mjs")
}

// Covers R4980.
func TestACallCopiesItsArgumentsAtOnce(t *testing.T) {
	runNode(t, "testdata/copies.mjs")
}

// Covers R4980, R5073, R5074.
func TestAKeptQuestionNeedsOnlyRequests(t *testing.T) {
	runNode(t, "testdata/kept.mjs")
}

// Covers R2754, R5100, R5101, R5102, R5103, R5104.
func TestRunsAndFormsWithJavaScriptsOwnValues(t *testing.T) {
	runNode(t, "testdata/runs.mjs")
}
