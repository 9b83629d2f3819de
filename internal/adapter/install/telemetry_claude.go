package install

import (
	"fmt"
	"slices"
	"strings"
)

const (
	logsEndpoint = "OTEL_EXPORTER_OTLP_LOGS_ENDPOINT"
	logsHeaders  = "OTEL_EXPORTER_OTLP_LOGS_HEADERS"
	// keyPrefix starts an Export's key, which tells it from a collector's.
	keyPrefix = "sluice-"
)

// exportVariables say where OpenTelemetry's exporters send log records.
var exportVariables = []string{"OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_HEADERS", logsEndpoint, logsHeaders}

var claudeVariables = slices.Concat(exportVariables, []string{
	"CLAUDE_CODE_ENABLE_TELEMETRY", "OTEL_LOGS_EXPORTER", "OTEL_METRICS_EXPORTER", "OTEL_TRACES_EXPORTER", "BETA_TRACING_ENDPOINT",
	"OTEL_LOG_USER_PROMPTS", "OTEL_LOG_ASSISTANT_RESPONSES", "OTEL_LOG_TOOL_DETAILS", "OTEL_LOG_TOOL_CONTENT", "OTEL_LOG_RAW_API_BODIES",
})

// claudeExporter sets variables in "env" of Claude Code's settings.
var claudeExporter = &exporter{
	userFile: "settings.json", others: []string{"remote-settings.json"}, project: []string{"settings.json", "settings.local.json"},
	managed:   []string{"managed-settings.json", "managed-settings.d/*.json"},
	systemDir: map[string]string{"": "/etc/claude-code", "darwin": "/Library/Application Support/ClaudeCode", "windows": `C:\Program Files\ClaudeCode`},
	variables: claudeVariables,
	restart:   "start Claude Code again",
	installed: claudeInstalled, conflict: claudeConflict, add: claudeAdd, remove: claudeRemove,
}

type variable struct{ name, value string }

// claudeSettings turns on log records alone. Prompts stay out whatever the shell
// that starts the tool has set.
func claudeSettings(e Export) []variable {
	return []variable{
		{"CLAUDE_CODE_ENABLE_TELEMETRY", "1"},
		{"OTEL_LOGS_EXPORTER", "otlp"},
		{"OTEL_EXPORTER_OTLP_LOGS_PROTOCOL", "http/protobuf"},
		{logsEndpoint, e.url()},
		{logsHeaders, "Authorization=Bearer " + e.Key},
		{"OTEL_LOG_USER_PROMPTS", "0"},
	}
}

// isOurs reports whether an installation may have written the variable.
func (v variable) isOurs() bool {
	switch v.name {
	case logsEndpoint:
		return strings.HasSuffix(v.value, exportPath)
	case logsHeaders:
		return strings.HasPrefix(v.value, "Authorization=Bearer "+keyPrefix)
	}
	return slices.Contains(claudeSettings(Export{}), v)
}

// variableConflicts reports whether a variable sends telemetry elsewhere, turns it
// off, or would add content to it.
func variableConflicts(name, value string) bool {
	switch {
	case variable{name, value}.isOurs():
		return false
	case strings.HasPrefix(name, "OTEL_LOG_"):
		return value != "0" && value != "false"
	case name == "OTEL_METRICS_EXPORTER", name == "OTEL_TRACES_EXPORTER":
		return value != "none"
	}
	return true
}

// variables returns the members of "env".
func (d *document) variables() (list []node) {
	for _, env := range d.root.members("env") {
		list = append(list, env.children()...)
	}
	return list
}

func (n node) variable() variable {
	var value any
	_ = n.decode(&value) // the document is valid
	return variable{n.name, fmt.Sprint(value)}
}

func claudeInstalled(text string) bool {
	d, _, err := parseSettings(text)
	return err == nil && slices.ContainsFunc(d.variables(), func(n node) bool { return n.name == logsEndpoint && n.variable().isOurs() })
}

func claudeConflict(text string) (string, error) {
	d, _, err := parseSettings(text)
	if err != nil {
		return "", err
	}
	if len(d.root.members("otelHeadersHelper")) > 0 {
		return "otelHeadersHelper", nil
	}
	for _, n := range d.variables() {
		matters := slices.Contains(claudeVariables, n.name) || strings.HasPrefix(n.name, "OTEL_EXPORTER_OTLP_LOGS_")
		if matters && variableConflicts(n.name, n.variable().value) {
			return n.name, nil
		}
	}
	return "", nil
}

// claudeAdd adds the missing variables and updates the address and the key. Any
// other that exists stays as it is.
func claudeAdd(text string, r *memo, export Export) (string, error) {
	d, seed, err := parseSettings(text)
	if err != nil {
		return "", err
	}
	e, isUpdate := editor{document: d, memo: r}, claudeInstalled(text)
	if !isUpdate {
		r.Kept = nil
	}
	if seed != "" {
		r.Seed = seed
	}
	e.remember(e.root)
	for _, v := range claudeSettings(export) {
		env, err := e.container(func() node { return e.root }, "env", '{')
		if err != nil {
			return "", err
		}
		switch old := env.members(v.name); {
		case len(old) == 0:
			err = e.add(env, v.name, v.value)
		case old[0].variable().isOurs() && old[0].variable() != v:
			err = e.replace(old[0], format(v.value))
		case !isUpdate:
			r.Kept = append(r.Kept, v.name)
		}
		if err != nil {
			return "", err
		}
	}
	return e.text, nil
}

func claudeRemove(text string, r *memo) (string, error) {
	d, _, err := parseSettings(text)
	if err != nil {
		return "", err
	}
	e := editor{document: d, memo: r}
	err = e.removeAll(func() []node {
		return slices.DeleteFunc(e.variables(), func(n node) bool { return !n.variable().isOurs() || slices.Contains(r.Kept, n.name) })
	})
	return e.unseeded(), err
}
