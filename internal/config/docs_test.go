package config

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table in docs/settings.md")

// literal matches the variables, routes and addresses in a help text.
var literal = regexp.MustCompile(`[A-Z]+_[A-Z_]+|(POST )?[\w.:]*/[\w/:]+|\*`)

func settingsTable() string {
	var b strings.Builder
	b.WriteString("\n| Variable and flag | Default | Meaning |\n|---|---|---|\n")
	for _, v := range Variables() {
		name := "`" + v.Env + "`"
		if v.Flag != "" {
			name += "<br>`--" + v.Flag + "`"
		}
		fmt.Fprintf(&b, "| %s | %s |\n", name, literal.ReplaceAllString(v.Default+" | "+v.Usage, "`$0`"))
	}
	return b.String()
}

func TestSettingsPageIsCurrent(t *testing.T) {
	const (
		path    = "../../docs/settings.md"
		command = "go test ./internal/config -update"
		marker  = "<!-- The rest is generated: " + command + " -->\n"
	)
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	prose, table, _ := strings.Cut(string(page), marker)
	if *update {
		if err := os.WriteFile(path, []byte(prose+marker+settingsTable()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if table != settingsTable() {
		t.Errorf("%s is out of date: run %s", path, command)
	}
}
