package netloop

import "net"

// Door is the former name of ListenerGroup.
//
// Deprecated: Use [ListenerGroup].
type Door = ListenerGroup

// DoorAddrs is the former name of Server.GroupAddrs.
//
// Deprecated: Use [Server.GroupAddrs].
func (s *Server) DoorAddrs(i int) []net.Addr { return s.GroupAddrs(i) }
