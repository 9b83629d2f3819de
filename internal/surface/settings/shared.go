package settings

// Variables that both the relay and its clients read.
const (
	EnvToken     = "AEP_TOKEN" // the name of the variable, not a token
	EnvTokenFile = "AEP_TOKEN_FILE"
	EnvData      = "SLUICE_DATA"
)

// DefaultData is the data directory if SLUICE_DATA is unset.
const DefaultData = "sluice-data"
