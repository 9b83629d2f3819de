package install

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// codexExporter appends a table to Codex's config.toml. Codex exports no prompts
// unless otel.log_user_prompt is set.
var codexExporter = &exporter{
	userFile: "config.toml", others: []string{"managed_config.toml", "*.config.toml"},
	managed:   []string{"config.toml", "managed_config.toml"},
	systemDir: map[string]string{"": "/etc/codex", "windows": `C:\ProgramData\OpenAI\Codex`},
	variables: exportVariables,
	dotenv:    ".env",
	restart:   `close Codex's windows and run "codex app-server daemon stop"`,
	installed: codexInstalled, conflict: codexConflict, add: codexAdd, remove: codexRemove,
}

const codexTable = `[otel.exporter.otlp-http] # added by "sluice adapter install"
endpoint = %q
protocol = "binary"
headers = { Authorization = "Bearer %s" }
`

// codexTablePattern matches codexTable. Codex keeps the text of a table when it
// edits the file.
var codexTablePattern = regexp.MustCompile(`(?m)^\[otel\.exporter\.otlp-http\].*\n` +
	`endpoint = ".*` + regexp.QuoteMeta(exportPath) + `"\r?\nprotocol = "\w+"\r?\nheaders = \{.*\}\r?(\n|\z)`)

// tableFollows matches a text that has no key before its first table.
var tableFollows = regexp.MustCompile(`^(\s|#.*\n)*(\[|(#.*)?\z)`)

var errTableEdited = errors.New("the table otel.exporter was edited after the installation; remove it by hand")

// codexOTel returns the table "otel".
func codexOTel(text string) (map[string]any, error) {
	if strings.Count(text, "[")+strings.Count(text, "{") > maxBrackets {
		return nil, errTooManyBrackets
	}
	var config map[string]any
	if err := toml.Unmarshal([]byte(strings.TrimPrefix(text, byteOrderMark)), &config); err != nil {
		if at, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ := at.Position()
			return nil, fmt.Errorf("invalid TOML in line %d", line)
		}
		return nil, errors.New("invalid TOML")
	}
	otel, _ := config["otel"].(map[string]any)
	return otel, nil
}

func codexInstalled(text string) bool {
	otel, _ := codexOTel(text)
	exporter, _ := otel["exporter"].(map[string]any)
	http, _ := exporter["otlp-http"].(map[string]any)
	endpoint, _ := http["endpoint"].(string)
	return strings.HasSuffix(endpoint, exportPath)
}

func codexConflict(text string) (string, error) {
	otel, err := codexOTel(text)
	if otel["exporter"] != nil && !codexInstalled(text) {
		return "otel.exporter", nil
	}
	for _, name := range []string{"trace_exporter", "metrics_exporter"} {
		if _, hasEndpoint := otel[name].(map[string]any); hasEndpoint {
			return "otel." + name, nil
		}
	}
	if otel["log_user_prompt"] == true {
		return "otel.log_user_prompt", nil
	}
	return "", err
}

func codexAdd(text string, r *memo, e Export) (string, error) {
	eol := newline(text)
	table := strings.ReplaceAll(fmt.Sprintf(codexTable, e.url(), e.Key), "\n", eol)
	switch {
	case codexInstalled(text) && strings.Contains(text, e.url()) && strings.Contains(text, e.Key):
		return text, nil
	case codexInstalled(text):
		before, after, err := cutCodexTable(text)
		return before + table + after, err
	case text == "":
		r.Seed = ""
	case strings.HasSuffix(text, "\n"):
		r.Seed = eol
	default:
		r.Seed = eol + eol
	}
	text += r.Seed + table
	if !codexInstalled(text) {
		return "", errors.New("cannot add to the setting otel; write it as a table [otel]")
	}
	return text, nil
}

func codexRemove(text string, r *memo) (string, error) {
	before, after, err := cutCodexTable(text)
	if eol := newline(text); after == "" && r.Seed != "" {
		before = strings.TrimSuffix(before, r.Seed)
	} else if strings.HasSuffix(before, eol+eol) {
		before = strings.TrimSuffix(before, eol)
	}
	return before + after, err
}

// cutCodexTable returns the text around our table. A key that the user has added
// to it would fall into the table before.
func cutCodexTable(text string) (before, after string, err error) {
	at := codexTablePattern.FindStringIndex(text)
	if at == nil || !tableFollows.MatchString(text[at[1]:]) {
		return "", "", errTableEdited
	}
	before, after = text[:at[0]], text[at[1]:]
	if otel, err := codexOTel(before + after); err != nil || otel["exporter"] != nil {
		return "", "", errTableEdited
	}
	return before, after, nil
}
