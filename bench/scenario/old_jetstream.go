package scenario

import (
	"fmt"
)

// jetStream is the NATS server that holds a cluster's log.
type jetStream struct {
	nats
	program, dir string
}

func (j jetStream) command(_ *Options, at site) (args, env []string) {
	return []string{j.program, "--jetstream", "--store_dir", j.dir, "--addr", "127.0.0.1", "--port", fmt.Sprint(at.port)}, nil
}
