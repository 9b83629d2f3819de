package relay_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-relay/sluice/internal/aep/history"
	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/relay"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/test/relaytest"
	"github.com/sluice-relay/sluice/internal/test/testrelay"
)

func historyEnv(t *testing.T) map[string]string {
	return map[string]string{"SLUICE_HISTORY": "8MiB", "SLUICE_DATA": t.TempDir()}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func submatch(t *testing.T, pattern, text string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("no %s in:\n%s", pattern, text)
	}
	return m[len(m)-1]
}

// launchRelay is runRelay for a relay that may fail or wait: it returns at once.
func launchRelay(t *testing.T, cfg config.Config) *runningRelay {
	ctx, cancel := context.WithCancel(t.Context())
	r := &runningRelay{fixture: &fixture{log: &relaytest.LogBuffer{}}, terminate: cancel}
	r.wait = sync.OnceValue(func() error {
		return relay.Run(ctx, cfg, slog.New(slog.NewTextHandler(r.log, nil)), io.Discard, relay.Control{})
	})
	go func() { _ = r.wait() }() // the test judges the result
	t.Cleanup(func() { _ = r.wait() })
	return r
}

// Covers R801 and R804.
func TestR804RestartKeepsEventsDedupeFleetsAndBoot(t *testing.T) { checkRestart(t, historyEnv(t)) }

func checkRestart(t *testing.T, env map[string]string) {
	const blueToken, redToken = "blue-0123456789abcdef0123456789abcdef", "red-0123456789abcdef0123456789abcdef"
	const grant = "[[grant]]\nname = '%s'\nfleet = '%[1]s'\ntoken = '%s'\nmay = ['publish', 'observe']\n"
	_, env["SLUICE_ACCESS"], _ = strings.Cut(testrelay.Access(t, fmt.Sprintf(grant, "blue", blueToken)+fmt.Sprintf(grant, "red", redToken)), "=")
	start := func() (blue, red *fixture) {
		blue = startRelay(t, env)
		blue.token = blueToken
		return blue, &fixture{addr: blue.addr, token: redToken}
	}
	first, second := relaytest.Event{Session: "s"}.JSON(), relaytest.Event{Session: "s", Seq: 1}.JSON()
	other := relaytest.Event{Session: "s", Seq: 7}.JSON()

	blue, red := start()
	blue.post(t, first)
	red.post(t, other)
	boot := blue.boot(t)
	noError(t, blue.shutdown())

	blue, red = start()
	submatch(t, `(?s)msg="history read back" events=2 .*msg=listening`, blue.log.String())
	submatch(t, "survive a restart", string(blue.get(t, "/", "Accept: text/html").Body))
	if got := blue.boot(t); got != boot || boot == "" {
		t.Errorf("boot changed from %s to %s", boot, got)
	}
	wantTexts(t, "blue", blue.held(t), []string{first})
	blue.post(t, first, second)
	wantTexts(t, "blue after a repeat", blue.held(t), []string{first, second})
	wantTexts(t, "red", red.held(t), []string{other})
}

// Covers R801, R803 and R809.
func TestR809RelaysOverlapOnOneDirectory(t *testing.T) { checkTwoRelays(t, historyEnv(t)) }

func checkTwoRelays(t *testing.T, env map[string]string) {
	const each = 40
	older, newer := startRelay(t, env), startRelay(t, env)
	streams := []*stream{older.stream(t, "", relaytest.StreamOptions{}), newer.stream(t, "", relaytest.StreamOptions{})}
	sockets := []*socket{older.socket(t, ""), newer.socket(t, "")}
	for seq := range uint64(each) {
		for i, w := range sockets {
			w.send(relaytest.Event{Session: fmt.Sprint("s", i), Seq: seq}.JSON())
		}
		sockets[seq%2].barrier() // so that there are many batches
	}
	var seen [2][]string
	for i, s := range streams {
		for range 2 * each {
			seen[i] = append(seen[i], s.event().Data)
		}
		_, _ = s.Close(), sockets[i].Close()
	}
	wantTexts(t, "the order on both relays", seen[1], seen[0])

	older.post(t, relaytest.Event{Session: "last"}.JSON())
	if got := len(newer.held(t)); got != 2*each+1 || older.boot(t) != newer.boot(t) {
		t.Errorf("the newer relay has %d events and boot %s, want %d and %s", got, newer.boot(t), 2*each+1, older.boot(t))
	}
	noError(t, older.shutdown())
	newer.post(t, relaytest.Event{Session: "alone"}.JSON())
}

func TestR810UnknownFormatStopsTheRelay(t *testing.T) {
	env := historyEnv(t)
	env["SLUICE_SHUTDOWN_DELAY"] = "10m"
	cfg := testConfig(t, env)
	running := launchRelay(t, cfg)
	running.awaitLog(t, "msg=listening")

	newer, err := historystore.Open(historystore.Config{Path: filepath.Join(cfg.Data, historystore.FileName)})
	noError(t, err)
	group := history.Pack([]history.Record{{Text: []byte("{}")}})
	group.Data[0] = history.Version + 1
	_, err = newer.Append(t.Context(), "newer", []history.Group{group})
	noError(t, errors.Join(err, newer.Close()))

	if err := running.wait(); !errors.Is(err, history.ErrVersion) {
		t.Errorf("the running relay ended with %v", err)
	}
	starting := launchRelay(t, cfg)
	if err := starting.wait(); !errors.Is(err, history.ErrVersion) || strings.Contains(starting.log.String(), "msg=listening") {
		t.Errorf("the starting relay ended with %v:\n%s", err, starting.log.String())
	}
}

// SLUICE_RELEASED may name the program of the previous release. Without it, this
// version with the history off stands in.
func TestR810UpgradeAndRollbackKeepTheDataDirectory(t *testing.T) {
	env := historyEnv(t)
	env["SLUICE_SURFACES"] = "aep,aepws"
	published := 0
	checkAndPublish := func(f *fixture) {
		w := f.aepwsSocket(t, "")
		defer w.Close()
		w.say(`{"type":"session.opened"}`, aepwsDomain("a", fmt.Sprint("e", published)))
		w.want("session.ready")
		w.want("event.acknowledged")
		published++
		w.say(`{"type":"subscription.requested","payload":{"from_cursor":"start:0"}}`)
		for typ := range strings.FieldsSeq("subscription.created " + strings.Repeat("task.progress ", published) + "event.replayed") {
			w.want(typ)
		}
	}
	runReleased := func() {
		if program := os.Getenv("SLUICE_RELEASED"); program != "" {
			p := testrelay.Exec(t, program, []string{"serve"}, "AEP_PORT=0", "SLUICE_ADMIN=127.0.0.1:0", "SLUICE_SURFACES=aep,aepws", "SLUICE_DATA="+env["SLUICE_DATA"])
			defer p.Kill()
			checkAndPublish(&fixture{addr: p.Addr})
			return
		}
		f := startRelay(t, map[string]string{"SLUICE_SURFACES": "aep,aepws", "SLUICE_DATA": env["SLUICE_DATA"]})
		checkAndPublish(f)
		noError(t, f.shutdown())
	}
	var events []string
	for seq := range uint64(2) {
		runReleased()
		f := startRelay(t, env)
		checkAndPublish(f)
		events = append(events, relaytest.Event{Session: "s", Seq: seq}.JSON())
		f.post(t, events[seq])
		wantTexts(t, "the history", f.held(t), events)
		noError(t, f.shutdown())
	}
}

func TestR804WarnsIfBuffersHoldLess(t *testing.T) {
	for setting, want := range map[string]bool{
		"SLUICE_HISTORY=1GiB": false, "AEP_BUFFER_BYTES=0": false, "AEP_BUFFER_BYTES=1MiB": true, "AEP_BUFFER=0": true, "AEP_MAX_SESSIONS=1": true,
	} {
		env := historyEnv(t)
		name, value, _ := strings.Cut(setting, "=")
		env[name] = value
		_, advice, got := strings.Cut(startRelay(t, env).log.String(), "buffers hold less")
		if got != want || got && !strings.Contains(advice, name+" (") {
			t.Errorf("%s: warned %v, want %v: %s", setting, got, want, advice)
		}
	}
}

func TestHistoryNeedsAUsableDataDirectory(t *testing.T) {
	cfg := testConfig(t, historyEnv(t))
	cfg.Data, cfg.DataSet = filepath.Join(cfg.Data, "file"), false
	noError(t, os.WriteFile(cfg.Data, nil, 0o600))
	submatch(t, "SLUICE_DATA: .* cannot write", fmt.Sprint(launchRelay(t, cfg).wait()))
}
