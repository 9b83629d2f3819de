package hooks

// Tools returns the supported tools. Callers must not modify them.
func Tools() []*Tool { return []*Tool{claudeCode, codex, geminiCLI, qwenCode, vsCode, openCode} }
