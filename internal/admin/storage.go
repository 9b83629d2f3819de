package admin

import "time"

// StorageQuery is the query with which an operator gets [Storage] from /readyz on the
// relay's own port (R3926).
const StorageQuery = "storage"

// What the log and "sluice doctor" advise.
const (
	WithheldAdvice = "first check that erased in the access file is the time that sluice fleets erase printed. " +
		"A node that was cut off recovers once it reaches NATS. Otherwise erase the fleet again, " +
		"which also removes its new customer's data"
	UnusedFileAdvice = "no retention and no erasure reaches that file. Unless another relay uses it, " +
		"back it up if you need it, and delete it with its -wal and -shm files; keep the directory's other files"
)

// Storage lists the stored data that needs the operator.
type Storage struct {
	Withheld    []WithheldFleet `json:"withheld"`
	UnusedFiles []string        `json:"unused_files,omitempty"` // in the data directory
}

// WithheldFleet is a fleet that the relay does not serve (R3921). Without FoundIn, its
// check has failed or is not finished.
type WithheldFleet struct {
	Fleet   string    `json:"fleet"`
	Erased  time.Time `json:"erased"` // by the access file
	FoundIn string    `json:"found_in,omitempty"`
	Error   string    `json:"error,omitempty"`
}
