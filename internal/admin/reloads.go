package admin

// ReloadsQuery is the query with which an operator gets [Reloads] from /readyz on
// the relay's own port (R1514).
const ReloadsQuery = "reloads"

// KindKeys is the kind of an issuer's keys. The others are those of sluice_reload_failing.
const KindKeys = "keys"

// Reloads lists what the relay cannot reload.
type Reloads struct {
	Failing []FailedReload `json:"failing"`
}

// FailedReload is a file or key set whose previous contents stay in force.
type FailedReload struct {
	Kind   string `json:"kind"`
	Issuer string `json:"issuer,omitempty"`
	Keys   int    `json:"keys,omitempty"` // of the issuer, still in use
	Error  string `json:"error"`
}
