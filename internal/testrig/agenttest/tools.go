package agenttest

import (
	"fmt"
	"runtime"
	"strings"
)

// Tool is a coding agent. .ci/agents pins its version.
type Tool struct {
	Name string // as in "sluice adapter install"

	command  string
	path     string   // below node_modules
	flags    []string // for every run
	headless string   // the argument that starts a run without a window
	ready    string   // on the screen once the window takes a prompt
}

// npmArch is the processor in the names of npm's packages.
var npmArch = strings.Replace(runtime.GOARCH, "amd64", "x64", 1)

// The tools. Claude Code and Qwen Code would by default let the vendor's service
// decide on permissions.
var (
	ClaudeCode = Tool{
		Name: "claude-code", command: "claude", path: "@anthropic-ai/claude-code-linux-" + npmArch + "/claude",
		flags: []string{"--permission-mode", "default"}, headless: "-p", ready: "❯",
	}
	Codex     = Tool{Name: "codex", command: "codex", path: ".bin/codex", headless: "exec", ready: "Ask Codex"}
	GeminiCLI = Tool{Name: "gemini-cli", command: "gemini", path: ".bin/gemini", headless: "-p", ready: "Type your message"}
	QwenCode  = Tool{
		Name: "qwen-code", command: "qwen", path: ".bin/qwen",
		flags: []string{"--approval-mode", "default"}, headless: "-p", ready: "Type your message",
	}
	OpenCode = Tool{Name: "opencode", command: "opencode", path: "opencode-linux-" + npmArch + "/bin/opencode", headless: "run", ready: "Ask anything"}
	// Copilot has no adapter, but runs the hooks of other tools. It runs only headless.
	Copilot = Tool{
		Name: "copilot", command: "copilot", path: "@github/copilot-linux-" + npmArch + "/copilot",
		flags: []string{"--allow-all-tools"}, headless: "-p",
	}
)

var allTools = []Tool{ClaudeCode, Codex, GeminiCLI, QwenCode, OpenCode, Copilot}

// apiKey is made up. Claude Code remembers an approved key by its last 20 characters.
const apiKey = "made-up-for-the-test"

// toolVariables point the tools at the model, and turn off updates and telemetry.
func toolVariables(model string) []string {
	return []string{
		"DO_NOT_TRACK=1", "npm_config_offline=true",

		"ANTHROPIC_BASE_URL=" + model, "ANTHROPIC_API_KEY=" + apiKey, "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1",
		"DISABLE_AUTOUPDATER=1", "DISABLE_TELEMETRY=1", "DISABLE_ERROR_REPORTING=1", "ENABLE_TOOL_SEARCH=false",

		"SCRIPTED_API_KEY=" + apiKey,

		"GOOGLE_GEMINI_BASE_URL=" + model, "GEMINI_API_KEY=" + apiKey,

		"OPENCODE_DISABLE_AUTOUPDATE=1", "OPENCODE_DISABLE_MODELS_FETCH=1", "OPENCODE_DISABLE_DEFAULT_PLUGINS=1",
		"OPENCODE_DISABLE_LSP_DOWNLOAD=1", "OPENCODE_DISABLE_SHARE=1",

		"COPILOT_OFFLINE=true", "COPILOT_AUTO_UPDATE=false", "COPILOT_PROVIDER_BASE_URL=" + model + "/v1", "COPILOT_MODEL=scripted",
	}
}

// toolFiles returns, by their paths in the home directory, the files of a user
// who has set up each tool and trusts the projects.
func toolFiles(model string, projects []string) map[string]string {
	each := func(format, separator string) string {
		var entries []string
		for _, p := range projects {
			entries = append(entries, fmt.Sprintf(format, p))
		}
		return strings.Join(entries, separator)
	}
	const geminiSettings = `{
  "general": {"enableAutoUpdate": false, "enableAutoUpdateNotification": false},
  "privacy": {"usageStatisticsEnabled": false},
  "telemetry": {"enabled": false},
  "security": {"auth": {"selectedType": %q}},
  "model": {"name": %q}
}
`
	return map[string]string{
		".claude.json": fmt.Sprintf(`{"hasCompletedOnboarding": true, "theme": "dark", "customApiKeyResponses": {"approved": [%q]}, "projects": {%s}}`,
			apiKey, each(`%q: {"hasTrustDialogAccepted": true}`, ", ")),

		".codex/config.toml": fmt.Sprintf(`model = "scripted"
model_provider = "scripted"
check_for_update_on_startup = false
features.daemon_updates = false
analytics.enabled = false
feedback.enabled = false

[model_providers.scripted]
name = "scripted"
base_url = "%s/v1"
wire_api = "responses"
env_key = "SCRIPTED_API_KEY"

%s`, model, each("[projects.%q]\ntrust_level = \"trusted\"\n", "\n")),

		".gemini/settings.json":       fmt.Sprintf(geminiSettings, "gemini-api-key", "gemini-2.5-flash"),
		".gemini/trustedFolders.json": "{" + each(`%q: "TRUST_FOLDER"`, ", ") + "}",

		".qwen/settings.json": fmt.Sprintf(geminiSettings, "openai", "scripted"),
		".qwen/.env":          fmt.Sprintf("OPENAI_BASE_URL=%s/v1\nOPENAI_API_KEY=%s\nOPENAI_MODEL=scripted\n", model, apiKey),

		".copilot/config.json": `{"trustedFolders": [` + each("%q", ", ") + "]}",

		".config/opencode/opencode.json": fmt.Sprintf(`{
  "autoupdate": false, "share": "disabled", "model": "scripted/scripted", "permission": {"bash": "ask"},
  "provider": {"scripted": {"npm": "@ai-sdk/openai-compatible", "options": {"baseURL": "%s/v1", "apiKey": %q}, "models": {"scripted": {}}}}
}`, model, apiKey),
	}
}
