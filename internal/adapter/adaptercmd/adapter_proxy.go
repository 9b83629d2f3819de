package adaptercmd

import "github.com/sluice-relay/sluice/internal/adapter"

// proxyWarnings says what to set for each of the tools whose installed telemetry
// would go to a proxy instead of the adapter. It reads the tools' files, so
// "install" calls it after it has changed them.
func (a *app) proxyWarnings(s adapter.Settings, tools ...string) (warnings []string) {
	for _, tool := range tools {
		m := a.telemetryOf(tool)
		if m == nil {
			continue
		}
		if warning := m.ProxyWarning(exportTo(s), a.lookup); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// lookup is Lookup, which is nil without variables.
func (a *app) lookup(name string) (string, bool) {
	if a.Lookup == nil {
		return "", false
	}
	return a.Lookup(name)
}
