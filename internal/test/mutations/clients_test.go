package mutations

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// Tests of the clients' common suite.
const (
	checksDigests = "TestAYesCountsOnlyForWhatWasAsked"
	sendsDigests  = "TestTheDigestIsThatOfRFC8785"
	checksSenders = "TestOnlyTheFrameBeforeAnAnswerNamesItsSender"
)

const (
	clientSuite  = "internal/test/clients"
	goClient     = "engine/client/"
	goChecks     = "codec/approval/approval.go"
	jsClient     = "engine/client/js/client.mjs"
	pythonClient = "engine/client/python/sluice_client/"
)

// clientMutations remove the public clients' checks of digest and sender. The keys are
// the suite's names for the clients.
var clientMutations = map[string][]struct {
	file, test string
	mutation
}{
	"go": {
		{goChecks, checksDigests, mutation{"digest", "«!slices.Contains(p.Digests, d)»", "false"}},
		{goChecks, checksDigests, mutation{"withheld text", "«limit < slices.Index(Levels[:], p.Level)»", "false"}},
		{goClient + "answer.go", checksDigests, mutation{"Allow with a text", `«a.Allowed && a.Text != ""»`, "false"}},
		{goChecks, checksDigests, mutation{"no digests", "«len(digests) > 0»", "true"}},
		{goClient + "answer.go", checksDigests, mutation{"only a denial with any digest", `«a.Option != "deny"» ||`, "false"}},
		{goClient + "command.go", sendsDigests, mutation{"digest that is sent", "«[]string{sum}»", "[]string{sum}[:0]"}},
		{goChecks, checksSenders, mutation{"sender", "«!slices.Contains(from, grant)»", "false"}},
		{goClient + "link.go", checksSenders, mutation{"type of the frame before", `«previous.text("type") == "sender"»`, "true"}},
		{goClient + "link.go", checksSenders, mutation{"id of the frame before", `«previous.text("id") == command.Event.ID»`, "true"}},
	},
	"node": {
		{jsClient, checksDigests, mutation{"digest", "«sent === published»", "true"}},
		{jsClient, checksDigests, mutation{"withheld text", `«levels.indexOf(ceiling ?? "full") < levels.indexOf(this.capture)»`, "false"}},
		{jsClient, checksDigests, mutation{"Allow with a text", `«option === "allow" && text !== ""»`, "false"}},
		{jsClient, checksDigests, mutation{"no digests", "«digests.length >= 1»", "true"}},
		{jsClient, checksDigests, mutation{"only a denial with any digest", `«option === "deny"» && !hasValues`, "true"}},
		{jsClient, sendsDigests, mutation{"digest that is sent", "«[digest(question.data)]»", "undefined"}},
		{jsClient, checksSenders, mutation{"sender", "«!this.from.includes(by)»", "false"}},
		{jsClient, checksSenders, mutation{"type of the frame before", `«this.#previous?.type === "sender"»`, "true"}},
		{jsClient, checksSenders, mutation{"id of the frame before", "«this.#previous.id === event.id»", "true"}},
	},
	"asyncio": {
		{pythonClient + "_question.py", checksDigests, mutation{"digest", "«given == self._digest»", "True"}},
		{pythonClient + "_question.py", checksDigests, mutation{"withheld text", "«_LEVELS.index(ceiling) < _LEVELS.index(self.capture)»", "False"}},
		{pythonClient + "_question.py", checksDigests, mutation{"Allow with a text", `«option == "allow" and text»`, "False"}},
		{pythonClient + "_question.py", checksDigests, mutation{"no digests", "«0» < len(digests)", "-1"}},
		{pythonClient + "_question.py", checksDigests, mutation{"only a denial with any digest", `«option != "deny"» or has_values`, "False"}},
		{pythonClient + "_command.py", sendsDigests, mutation{"digest that is sent", "«[digest(shown)]»", "None"}},
		{pythonClient + "_question.py", checksSenders, mutation{"sender", "«by not in self._people»", "False"}},
		{pythonClient + "_publisher.py", checksSenders, mutation{"type of the frame before", `«previous.get("type") == "sender"»`, "True"}},
		{pythonClient + "_publisher.py", checksSenders, mutation{"id of the frame before", `«previous.get("id") == message.get("id")»`, "True"}},
	},
}

// applyTo returns a file's text without and with the mutation.
func (m mutation) applyTo(t *testing.T, file string) (original, mutant []byte) {
	original, err := os.ReadFile(filepath.Join(root, file))
	check(t, err)
	before, rest, _ := strings.Cut(m.code, "«")
	_, after, _ := strings.Cut(rest, "»")
	text := string(original)
	return original, []byte(strings.Replace(text, m.find(t, file, text), before+m.without+after, 1))
}

// checkClients runs the suite in a copy of the clients. They are processes of their own,
// which no overlay reaches.
func checkClients(t *testing.T) {
	if !*mutate {
		t.Skip("run make test-mutations")
	}
	tree := copyClients(t)
	relay := filepath.Join(tree, "sluice")
	check(t, testrelay.Build(relay))
	suite := buildMutant(t, nil, filepath.Join(root, clientSuite))
	for client, list := range clientMutations {
		run := func(tests ...string) (string, error) {
			cmd := exec.CommandContext(t.Context(), suite, "-clients.relay="+relay, "-test.run=^("+strings.Join(tests, "|")+")$/^"+client+"$")
			cmd.Dir = filepath.Join(tree, clientSuite)
			cmd.Env = append(cmd.Environ(), "SLUICE_CLIENTS="+tree)
			out, err := cmd.CombinedOutput()
			return string(out), err
		}
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			if out, err := run(checksDigests, sendsDigests, checksSenders); err != nil {
				t.Fatalf("without a mutation: %v\n%s", err, out)
			}
			for _, m := range list {
				t.Run(m.name, func(t *testing.T) {
					original, mutant := m.applyTo(t, m.file)
					check(t, os.WriteFile(filepath.Join(tree, m.file), mutant, 0o600))
					out, _ := run(m.test)
					check(t, os.WriteFile(filepath.Join(tree, m.file), original, 0o600))
					wantNoticed(t, out, ", want ") // a client that does not start fails in other words
				})
			}
		})
	}
}

// copyClients returns a module with only the clients, their drivers and what those import.
func copyClients(t *testing.T) string {
	tree := t.TempDir()
	dirs := append(packagesOfGoDriver(t), goClient, clientSuite+"/drivers")
	slices.Sort(dirs) // a directory comes before those in it
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join(tree, dir)); err != nil {
			check(t, os.CopyFS(filepath.Join(tree, dir), os.DirFS(filepath.Join(root, dir))))
		}
	}
	for _, file := range []string{"go.mod", "go.sum"} {
		text, err := os.ReadFile(filepath.Join(root, file))
		check(t, err)
		check(t, os.WriteFile(filepath.Join(tree, file), text, 0o600))
	}
	return tree
}

// packagesOfGoDriver returns the directories of this module that the Go driver is built from.
func packagesOfGoDriver(t *testing.T) []string {
	const format = "{{if and .Module .Module.Main}}{{slice .ImportPath (len .Module.Path)}}{{end}}"
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, filepath.Join(root, clientSuite, "drivers/go"))
	list.Stderr = t.Output()
	out, err := list.Output()
	check(t, err)
	var dirs []string
	for dir := range strings.FieldsSeq(string(out)) {
		dirs = append(dirs, strings.TrimPrefix(dir, "/"))
	}
	return dirs
}
