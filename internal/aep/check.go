package aep

import (
	"crypto/tls"
	"os"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// CheckFiles implements surface.Needy.
func (m *Module) CheckFiles() error {
	c := &m.Cluster
	if !c.Enabled() {
		return nil
	}
	if _, err := os.ReadFile(c.CredsFile); err != nil && c.CredsFile != "" {
		return &settings.VariableError{Env: "SLUICE_CLUSTER_CREDS", Err: err}
	}
	if _, err := client.LoadRoots(c.CAFile); err != nil {
		return &settings.VariableError{Env: "SLUICE_CLUSTER_CA", Err: err}
	}
	if _, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile); err != nil && c.CertFile != "" {
		return &settings.VariableError{Env: envClusterCert, Err: err}
	}
	return nil
}

// DataFiles implements surface.Needy.
func (m *Module) DataFiles() []string {
	if !m.Commits() {
		return nil
	}
	return []string{historystore.FileName}
}

// Commits implements surface.Committer.
func (m *Module) Commits() bool { return m.History.Enabled() && !m.Cluster.Enabled() }

// Delays implements surface.Committer.
func (m *Module) Delays() bool { return m.Delay > 0 }

// HasMinDelay implements surface.Committer.
func (m *Module) HasMinDelay() bool { return m.MinDelay > 0 }
