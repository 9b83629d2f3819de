package hooks

// Layout says where and how a tool stores its hooks. It is zero for a tool whose
// hooks cannot be installed.
type Layout struct {
	UserDir, UserFile string // below the home directory
	ProjectFile       string
	HomeVariable      string // replaces the home directory
	DirVariable       string // replaces the home directory and UserDir

	Flat         bool // lists handlers without matcher groups
	Milliseconds bool // the unit of timeouts, otherwise seconds
	Strict       bool // documents plain JSON only
	GitBash      bool // prefers Git Bash to PowerShell on Windows
	NamesShell   bool // must be told to use PowerShell

	NextStep  string // what the user must do after installing
	Telemetry TelemetryFormat
}

// TelemetryFormat is the way in which a tool's settings configure its telemetry.
type TelemetryFormat int

// The formats that an installation can edit.
const (
	NoTelemetry    TelemetryFormat = iota // it cannot be pointed at the adapter
	ClaudeEnv                             // variables in "env" of settings.json
	CodexOTelTable                        // a table in config.toml
)
