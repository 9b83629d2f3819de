package config

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/internal/surface/settings"
)

var update = flag.Bool("update", false, "rewrite the table in docs/reference/settings.md")

// literal matches the variables, routes and addresses in a help text.
var literal = regexp.MustCompile(`[A-Z]+_[A-Z_]+|(POST )?[\w.:]*/[\w/:]+|\*`)

func settingsTable(variables []settings.Variable) string {
	var b strings.Builder
	b.WriteString("\n| Variable and flag | Default | Meaning |\n|---|---|---|\n")
	for _, v := range variables {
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
		path    = "../../../docs/reference/settings.md"
		command = "make generate"
		marker  = "<!-- The rest is generated: " + command + " -->\n"
		first   = "<!-- This table is generated too. -->\n"
	)
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, _ := strings.Cut(string(page), marker)
	intro, rest, _ := strings.Cut(prose, first)
	_, rest, _ = strings.Cut(rest, "\n## ")
	main, more, protocols := Groups()
	want := intro + first + settingsTable(main) + "\n## " + rest + marker +
		"\n### The relay\n" + settingsTable(more) + "\n### Other protocols\n" + settingsTable(protocols)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is out of date: run %s", path, command)
	}
}

func TestPagesShowThePresets(t *testing.T) {
	f := func(name, heading, preset string) {
		t.Helper()
		page, err := os.ReadFile("../../../docs/" + name)
		_, section, _ := strings.Cut(string(page), heading)
		section, _, _ = strings.Cut(section, "\n#")
		rows := regexp.MustCompile("(?m)^\\| `([A-Z_]+)`"+strings.Repeat(` \| (\w+)`, 2)).FindAllStringSubmatch(section, -1)
		if len(rows) == 0 {
			t.Fatalf("found no table of a preset in %s: %v", name, err)
		}
		for column, profile := range []string{"", preset} {
			var pairs []string
			for _, row := range rows {
				pairs = append(pairs, row[1]+"="+row[2+column])
			}
			got := strings.Replace(mustRead(t, pairs...).String(), EnvProfile+"=", EnvProfile+"="+profile, 1)
			if got != mustRead(t, EnvProfile+"="+profile).String() {
				t.Errorf("preset %q differs from %v in %s", profile, pairs, name)
			}
		}
	}
	f("reference/operations.md", "### Presets", "edge")
	f("large-node.md", "## The preset", "large-node")
}
