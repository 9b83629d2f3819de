package settings

// Variables of the relay that surfaces or clients also refer to.
const (
	EnvToken       = "AEP_TOKEN" // the name of the variable, not a token
	EnvTokenFile   = "AEP_TOKEN_FILE"
	EnvMaxSessions = "AEP_MAX_SESSIONS"
	EnvSurfaces    = "SLUICE_SURFACES"
	EnvData        = "SLUICE_DATA"
	EnvCluster     = "SLUICE_CLUSTER"
	EnvConnsPerIP  = "SLUICE_MAX_CONNS_PER_IP"
)

// DefaultData is the data directory if SLUICE_DATA is unset.
const DefaultData = "sluice-data"
