package adminapi

// Paths on the admin listener.
const (
	PathViewer  = "/api/viewer"
	PathSeries  = "/api/series"
	PathTables  = "/api/tables"
	PathActions = "/api/actions/" // followed by an action's name
)

// Disconnect is the one action that the operator of a fleet may take. Its target
// is a consumer's ID from its row. Surfaces add actions of their own.
const Disconnect = "disconnect"

// Viewer says who is looking, and at what.
type Viewer struct {
	Version string `json:"version"`
	// Grant is the name of the token's grant, "" if no token is needed.
	Grant string `json:"grant"`
	// Fleet is the only fleet that the viewer operates, "" for the whole relay.
	// The viewer of one fleet gets no series.
	Fleet string `json:"fleet"`
	// NotReady is why the relay takes no traffic, "" if it does.
	NotReady string `json:"not_ready"`
	// Board is the board's address, if there is one. The host "localhost" stands for
	// any of the relay's.
	Board string `json:"board,omitempty"`
}

// ActionRequest is the body of an action.
type ActionRequest struct {
	Target string `json:"target"`
}

// Result says what an action did.
type Result struct {
	Message string `json:"message"`
}
