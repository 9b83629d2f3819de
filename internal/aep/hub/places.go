package hub

// Places says how much of max_fleets is in use (R3526).
type Places struct {
	Taken, Limit int
	Refused      int64 // requests refused because max_fleets was reached
}

// Places counts the fleets in use, and those that the access file names. Any goroutine.
func (h *Hub) Places() Places {
	return Places{Taken: h.placesTaken(""), Limit: h.Auth.MaxFleets(), Refused: h.placesRefused.Load()}
}
