package install

// ProxyWarning returns what to set if installed telemetry would go to a proxy, or "".
func (m *Telemetry) ProxyWarning(e Export) string {
	if m.Installed() && m.getenv("HTTP_PROXY") != "" && m.getenv("NO_PROXY") == "" {
		return m.user.Tool.Title + " sends its telemetry to the proxy in HTTP_PROXY: add 127.0.0.1 to NO_PROXY"
	}
	return ""
}
