package arch

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	messageTable = regexp.MustCompile(`(?m)^\| Message \|.*\n(\|.*\n)+`)
	// notText matches comment lines and the joints of concatenated literals.
	notText = regexp.MustCompile(`\n\t*//.*|" ?\+\s*"`)
)

// Users search these pages for the message that they see.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	tree := os.DirFS(root(t))
	source := relaySource(t, tree)
	for _, name := range []string{"docs/troubleshooting.md", "docs/reference/messages.md"} {
		checkMessages(t, tree, name, source)
	}
}

func checkMessages(t *testing.T, tree fs.FS, name string, source []byte) {
	page, err := fs.ReadFile(tree, name)
	tables := messageTable.FindAllString(string(page), -1)
	if len(tables) == 0 {
		t.Fatalf("%s has no table of messages: %v", name, err)
	}
	for row := range strings.Lines(strings.Join(tables, "")) {
		for _, quoted := range inBackticks.FindAllStringSubmatch(strings.Split(row, "|")[1], -1) {
			pattern := strings.ReplaceAll(regexp.QuoteMeta(quoted[1]), `\.\.\.`, ".*")
			if !regexp.MustCompile(pattern).Match(source) {
				t.Errorf("%s quotes %s, which is not in the relay's source", name, quoted[0])
			}
		}
	}
}

// relaySource returns the code that has the relay's messages, without tests.
func relaySource(t *testing.T, tree fs.FS) (source []byte) {
	for _, dir := range expand("{cmd/sluice,internal/*/*cmd,internal/client/cmdline,codec/aep,engine/*,internal/admin,internal/admin/monitor,internal/aep,internal/aepws,internal/sync,internal/firehose,internal/surface/*,internal/auth,internal/relay/*," +
		"internal/aep/hub,internal/aep/derived,internal/aep/store,internal/aep/control,internal/aep/keeper,internal/aep/listing,internal/aep/otlpintake,internal/aep/history/cluster,internal/aep/history,internal/aep/history/historystore," +
		"internal/lib/limit,internal/lib/sqldb,internal/*/*server,internal/relay,internal/firehose/upstream}") {
		names, _ := fs.Glob(tree, dir+"/*.go") // the pattern is valid
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			text, err := fs.ReadFile(tree, name)
			if err != nil {
				t.Fatal(err)
			}
			source = append(source, notText.ReplaceAll(text, nil)...)
		}
	}
	return source
}
