package board

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/testrig/fixture"
	"github.com/sluice-relay/sluice/internal/testrig/natstest"
	"github.com/sluice-relay/sluice/internal/testrig/nodetest"
	"github.com/sluice-relay/sluice/internal/testrig/slow"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

func TestMain(m *testing.M) {
	testrelay.Main()
	os.Exit(m.Run())
}

const grants = `grant = [
	{name = "blue", token = "secret-blue", fleet = "blue", may = ["observe", "publish", "control"]},
	{name = "green", token = "secret-green", fleet = "green", may = ["observe", "publish", "control"]},
	{name = "wall", token = "secret-wall", fleet = "blue", may = ["observe"]},
	{name = "guest", token = "secret-guest", fleet = "blue", may = ["observe", "control"], capture = "metadata"},
	{name = "blind", token = "secret-blind", fleet = "blue", may = ["observe"], capture = "none"},
	{name = "sealed", token = "secret-sealed", fleet = "blue", may = ["observe", "control"], capture = "none"},
	{name = "plus", token = "secret+plus/=", fleet = "blue", may = ["observe"]},
]`

const team = `grant = [
	{name = "alice", token = "secret-alice", fleet = "blue", may = ["observe", "control"], answers_for = ["ci/*"]},
	{name = "alice/adapter", token = "secret-alice-adapter", fleet = "blue", may = ["publish"]},
	{name = "bob", token = "secret-bob", fleet = "blue", may = ["observe", "control"]},
	{name = "bob/adapter", token = "secret-bob-adapter", fleet = "blue", may = ["publish"]},
	{name = "ci/main/adapter", token = "secret-ci", fleet = "blue", may = ["publish"]},
	{name = "blue", token = "secret-blue", fleet = "blue", may = ["publish"]},
	{name = "wall", token = "secret-wall", fleet = "blue", may = ["observe"]},
]
[fleet.blue]
owners = true`

// onNATS is a setting that run completes with the address of a new NATS server.
const onNATS = "SLUICE_CLUSTER="

// browserCount is how many scenarios run at once.
const browserCount = 2

// openBrowsers returns the DevTools addresses of browsers that no scenario uses.
// Scenarios cannot share a browser at the same time, because Playwright takes
// control of every tab in it, also of those that another script has opened.
func openBrowsers(t *testing.T) chan string {
	idle := make(chan string, browserCount)
	for range browserCount {
		idle <- nodetest.OpenBrowser(t)
	}
	return idle
}

// revokeBlue changes a token in the file that the setting access names. The relay reloads it (R604).
func revokeBlue(t *testing.T, access string) {
	_, path, _ := strings.Cut(access, "=")
	changed := strings.Replace(grants, "secret-blue", "secret-new", 1)
	if err := os.WriteFile(path, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Covers R1140, R1539, R1543, R1633, R1643, R1742, R1750, R1751, R1753, R1754 and R1755.
// Covers R2160, R2161, R2162, R2163, R2164, R2165, R2166, R2167, R2168, R2169 and R2170.
// Covers R5092.
func TestBoard(t *testing.T) {
	browsers := openBrowsers(t)
	modules := nodetest.BrowserDriver.Modules(t)
	files, err := filepath.Glob("testdata/*.mjs")
	if err != nil {
		t.Fatal(err)
	}
	for i := range files {
		files[i] = filepath.Base(files[i])
	}
	foreign := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!doctype html><title>Another site</title>")
	}))
	t.Cleanup(foreign.Close)
	service, trust := trustedService(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/gone") {
			w.WriteHeader(http.StatusGone)
			return
		}
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, "<b>queued</b>")
	})

	// A script tells the test what to do with the relay, a line at a time.
	run := func(scenario string, settings ...string) {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			var nats *natstest.Server
			if slices.Contains(settings, onNATS) {
				cluster := natstest.Start(t, 1)
				nats = cluster.Servers[0]
				settings[slices.Index(settings, onNATS)] += cluster.URL()
			}
			devtools := <-browsers
			t.Cleanup(func() { browsers <- devtools }) // runs after the script is killed

			data := t.TempDir()
			own := []string{"SLUICE_SURFACES=aep", "SLUICE_DATA=" + data, "AEP_PORT=" + testrelay.FixedPort(t)}
			settings = slices.Concat(settings, own)
			relay := testrelay.SpawnKilled(t, settings...)
			script := nodetest.Run(t, modules, map[string]string{
				"scenario": scenario, "devtools": devtools, "relay": "http://" + relay.Addr, "foreign": foreign.URL, "pushService": service,
			}, append([]string{"main.mjs"}, files...)...)
			var line string
			var unlock func()
			for script.Next(&line); line != "passed"; script.Next(&line) {
				switch line {
				case "busy":
				case "demo":
					playDemo(t, relay.Addr)
				case "kill":
					relay.Kill()
				case "freeze":
					if err := syscall.Kill(relay.PID(), syscall.SIGSTOP); err != nil {
						t.Fatal(err)
					}
				case "revoke":
					revokeBlue(t, settings[0])
				case "lock":
					unlock = testrelay.LockDatabase(t, filepath.Join(data, historystore.FileName))
				case "unlock":
					unlock()
				case "restore":
					path, backup := filepath.Join(data, historystore.FileName), filepath.Join(t.TempDir(), "backup.db")
					fixture.NoError(t, historystore.Backup(t.Context(), path, backup))
					relay.Kill()
					_, err := historystore.Restore(t.Context(), backup, path)
					fixture.NoError(t, err)
					fallthrough
				case "start":
					relay = testrelay.SpawnKilled(t, settings...)
				case "stop NATS":
					nats.Stop()
				case "start NATS":
					nats.Start()
				default:
					t.Fatal(line)
				}
			}
			testrelay.CheckLog(t, relay)
		})
	}
	access, plain := testrelay.Access(t, grants), "AEP_TOKEN=secret-all"
	run("answersByKeyboard", access)
	run("outcomesOfAnswers", access)
	run("questionsStayUnderTheFinger", access)
	run("aSilentReconnectIsNamedAsACause", access) // R2461
	run("staleQuestionsAreSetApart", access)
	run("textStaysText", access)
	run("cardsShowWhatIsAsked", access)         // R2150, R2151, R2152, R2153, R2154, R2157, R4381
	run("choicesShowTheirPreviews", access)     // R3063
	run("answersInARowNeedNoScrolling", access) // R2155, R2156
	run("answersAreBound", access)              // R2505, R2507
	run("aConflictCanOnlyBeDenied", access)     // R2500, R2502, R2506
	run("aRestartedAgentIsAllowed", access)     // R3060
	run("whoActedIsShown", access)
	run("earlierCopiesMayHaveArrived", access)
	run("questionForOthersSaysSo", access) // R2545
	run("sessionsHaveOwners", testrelay.Access(t, team))
	run("mineComeFirst", testrelay.Access(t, team))                // R2865, R2866, R2867, R2868, R2869
	run("teammatesInterrupt", testrelay.Access(t, team))           // R2870
	run("earlierSessionsAreFound", access, "SLUICE_HISTORY=64MiB") // R2871
	run("aLaptopSleeps", access)                                   // R2872, R2873
	run("sessionIsSteered", access)
	run("aNameMayHaveAStar", access) // R4881
	run("runsEndInTheInbox", access)
	run("clearAllTakesStoppedRuns", access)
	run("rowsNameTheirPerson", access)   // R4383
	run("endedSessionsComeLast", access) // R4663
	run("wordsBelongToTheirCall", access)
	run("aClientsQuestionHasItsRun", access)
	run("proxyIsNotTheRelay", access)
	run("timelineGoesBack", access, "SLUICE_HISTORY=64MiB", "AEP_BUFFER=20")
	run("sessionIsAConversation", access)                         // R2830, R2831, R2833, R2837
	run("callsHaveTrueOutcomes", access)                          // R2832, R2839
	run("conversationIsFollowed", access, "SLUICE_HISTORY=64MiB") // R2834, R2835
	run("cardShowsLastWords", access)                             // R2836, R2838, R4380, R4382
	run("aStreamedReplyIsOneEntry", access)                       // R3422
	run("aStreamedReplySaysWhatItLacks", access)                  // R3421
	run("smallScrollsAddUp", access)                              // R2834
	run("sessionsThatOnlyReport", access)
	run("demoTellsAStory", access)

	run("aHoleIsMarkedAndFilled", access)               // R3700, R3701
	run("everyReadIsRepeated", access)                  // R3700
	run("lostEventsAreMarked", access, "AEP_BUFFER=20") // R3701, R3810
	run("aCallUnfoldsToAllThatItHas", access)           // R3702, R3811
	run("outputLosesOnlyItsColours", access)            // R3703

	run("aPlainPageIsOnlyAStandIn", access)                                   // R3701
	run("aPlainPageDoesNotWaitForTheFreshOne", access)                        // R3701
	run("pagesAreReadOnceNATSIsBack", access, onNATS, "SLUICE_HISTORY=64MiB") // R3701
	run("shedEventsAreReadAgain", access)

	run("herPlaceOutlastsAnOutage", access, "SLUICE_HISTORY=64MiB") // R4243
	run("eachDayHasALine", access)                                  // R2830
	run("usageFollowsTheCalendar", access)                          // R2381

	run("aLargeEventIsWaitedFor", access) // R4033
	run("aRowIsAheadOfItsEvents", access) // R4031, R4034

	run("filesAreKeptUntilAnUpgrade", access)  // R4220, R4222
	run("aRollingUpgradeMixesNothing", access) // R4221, R4223
	run("tokenStaysOutOfTheURL", access)       // R4841

	run("aLongSessionComesInPages", access) // R4241, R4242, R4243
	run("cardsReadLittle", access)
	run("largeEventsFillThePage", access, "AEP_MAX_BODY=40MiB", "AEP_BUFFER_BYTES=8GiB")          // R2835
	run("hiddenEventsLeaveAFullPageFirst", access, "AEP_MAX_BODY=40MiB", "AEP_BUFFER_BYTES=8GiB") // R2835

	run("questionsNameTheirPeople", access, plain) // R4361
	run("debugEventsAreHidden", access)            // R4363
	run("stopSparesTheNextRun", access)            // R4366
	run("stopIsAheadOfTheRow", access)             // R4366
	run("aSilentPauseCanBeResumed", access)        // R4366
	run("aRestartEndsTheOldWork", access)          // R4960

	run("aKeptQuestionStandsForItsSession", access, plain, "SLUICE_HISTORY=64MiB")            // R5080, R5081, R5083
	run("stopWithdrawsKeptQuestions", access, "SLUICE_HISTORY=64MiB")                         // R5082, R5083
	run("anUntakenAllowExpires", access, "SLUICE_HISTORY=64MiB")                              // R5083
	run("aRestoreVoidsAnAllow", access, "SLUICE_HISTORY=64MiB")                               // R5083
	run("stopEndsARunWithItsQuestion", access, "SLUICE_HISTORY=64MiB")                        // R5082
	run("stopWithdrawsAsManyAsItSays", access, "SLUICE_HISTORY=64MiB")                        // R4382, R5082
	run("aCardOrAnEntryWithdrawsItsQuestion", access, "SLUICE_HISTORY=64MiB")                 // R5082, R5083
	run("aStoppedAskWithAKeyIsInTheInbox", testrelay.Access(t, team), "SLUICE_HISTORY=64MiB") // R2870
	run("aQuestionHasOneCardThroughItsRounds", access, "SLUICE_HISTORY=64MiB")                // R5081, R5083
	run("anAnswerCrossesAHandover", access, "SLUICE_HISTORY=64MiB")                           // R5029
	run("aLowCeilingOnlyDeniesKeptQuestions", access, "SLUICE_HISTORY=64MiB")                 // R5022, R5083

	run("anApproverSeesAllHerAnswers", access, "SLUICE_HISTORY=64MiB")   // R5081
	run("keptQuestionsAreListed", access, plain, "SLUICE_HISTORY=64MiB") // R5051
	run("anOlderNodeGivesNoList", access, "SLUICE_HISTORY=64MiB")        // R5050
	run("noHistoryMeansNoList", access)

	run("anAmountIsCorrected", access, "SLUICE_HISTORY=64MiB") // R1753, R5090, R5092
	run("aNumberIsSentAsItWasMeant", access)                   // R5092
	run("anEditedTextKeepsItsLines", access)                   // R5092
	run("aClosedCardShowsWhatWasAllowed", access, "SLUICE_HISTORY=64MiB")
	run("optionsBearTheirLabels", access) // R5092

	run("typedTextStays", access)
	run("undeliveredInstructionsReturn", access) // R2160
	run("queuedInstructionsReturn", access)      // R2160
	run("aDoubleTapOnlyPauses", access)          // R4366
	run("aMissedEndingIsRead", access)           // R4034
	run("latestLeavesAFormFree", access)         // R2834
	run("pastedLinesStayLines", access)
	run("aReasonIsOfferedOnlyIfItArrives", access) // R2150
	run("resultsGoWithTheState", access)
	run("aStoppedQuestionSaysByWhom", access) // R1753
	run("buttonsKeepTheirWords", access)
	run("aRefusedFormSaysWhy", access)

	run("aBusyFleetIsDrawnSparingly", access)
	run("aHiddenTabOnlyCounts", access)
	run("aHiddenTabMissesNothing", access)
	run("aPieceBuildsOneBlock", access)
	run("aLargeFleetIsSearchedInPlace", access) // R2871
	run("aLongHeadingKeepsItsFleet", access, plain)

	if slow.On() { // these need many events or long waits
		run("clearAllEmptiesALargeInbox", access, "SLUICE_HISTORY=1GiB")
		run("aLongPageCostsNoMore", access)                                   // R3704
		run("reloadsBackOff", access)                                         // R4223
		run("debugEventsAreReadWithinBounds", access, "SLUICE_HISTORY=64MiB") // R4364
		run("twoHundredAgents", access)

		run("aRevokedAllowIsSetAside", testrelay.Access(t, grants), "SLUICE_HISTORY=64MiB") // R5083
	}

	run("usageIsCharted", access)          // R2380, R2381, R2382
	run("usageHasTheBrowsersDays", access) // R2647
	run("fleetsAreApart", access, plain)
	run("aCeilingLeavesAWorkingBoard", access) // R247, R4930
	run("signingIn", access)
	run("signingOutEndsEveryTab", access)
	run("theBannerLeavesSignOutFree", access)
	run("aRevokedSignInKeepsNothing", testrelay.Access(t, grants))
	run("joiningWithAnInvitation", access)
	run("deviceIsNotified", append(trust, access)...)    // R2230, R2232, R2233, R2234, R2235, R2236
	run("notificationsLeave", append(trust, access)...)  // R2885, R2886, R2887, R2888
	run("relayDoesNotNotify", access, "SLUICE_PUSH=off") // R2235
	run("relayWithoutToken")
	run("relayIsKilled", access)
	run("relayCannotStore", access, "SLUICE_HISTORY=64MiB")
}
