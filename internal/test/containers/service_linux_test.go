package containers

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
)

// service is a Service with one port, whose connections go to its ready pods in turn.
type service struct {
	// immutable after construction
	Metadata metadata
	Spec     struct {
		ClusterIP string
		Selector  map[string]string
		Ports     [1]struct {
			Port       int
			TargetPort any // a name, in our manifests
		}
	}

	mu sync.Mutex
	// guarded by mu
	endpoints []string
	turn      int
}

// syncServices gives each new Service its address and its name.
func (k *kubelet) syncServices() error {
	var list struct{ Items []*service }
	if err := k.api.call(http.MethodGet, "/api/v1/services", nil, &list); err != nil {
		return err
	}
	for _, s := range list.Items {
		if k.services[s.Metadata.UID] != nil || s.Spec.Selector == nil || s.Spec.ClusterIP == "None" {
			continue
		}
		if err := ip("address add " + s.Spec.ClusterIP + "/32 dev lo"); err != nil {
			return err
		}
		if err := forward(k.t, s.address(), s.next); err != nil {
			return err
		}
		k.services[s.Metadata.UID] = s
		k.host.names[s.Metadata.Name+"."+s.Metadata.Namespace] = s.Spec.ClusterIP
		k.route()
	}
	return nil
}

// route updates the endpoints of all Services.
func (k *kubelet) route() {
	for _, s := range k.services {
		var endpoints []string
		for _, r := range k.running {
			if r.ready && s.selects(r.pod) {
				port := r.pod.port(fmt.Sprint(s.Spec.Ports[0].TargetPort))
				endpoints = append(endpoints, fmt.Sprint(r.address, ":", port))
			}
		}
		slices.Sort(endpoints)
		s.mu.Lock()
		s.endpoints = endpoints
		s.mu.Unlock()
	}
}

func (s *service) address() string { return fmt.Sprint(s.Spec.ClusterIP, ":", s.Spec.Ports[0].Port) }

func (s *service) selects(p *pod) bool {
	for name, value := range s.Spec.Selector {
		if p.Metadata.Labels[name] != value {
			return false
		}
	}
	return p.Metadata.Namespace == s.Metadata.Namespace
}

// next returns the endpoint for a new connection, or "" if no pod is ready.
func (s *service) next() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.endpoints) == 0 {
		return ""
	}
	s.turn++
	return s.endpoints[s.turn%len(s.endpoints)]
}
