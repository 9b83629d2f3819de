// Package containers runs docs/edge.md and the files that it deploys: the
// Kustomize base, its overlay for NATS, and compose.yaml.
//
// It has tests only. They use the real kubectl, API server, controller manager,
// etcd and Docker Compose, but no container engine. Two stand-ins take its place:
//
//   - A host starts the program as the Dockerfile and a container's description
//     say: arguments, environment, mounts, user, a read-only root, and a network
//     namespace with an address of its own.
//   - A kubelet runs the API server's pods on that host. It fills their volumes,
//     calls their probes, reports their status and routes Services to them.
//
// Neither enforces resource limits, seccomp profiles or network policies.
//
// Each test runs again in namespaces of its own, from which no other machine can
// be reached. That takes root. The tests run under "make test-deploy", which sets
// SLUICE_BIN and installs the tools.
//
// Thread rule: a kubelet has one goroutine, which alone uses its host. Tests watch
// it through the API server, as a user would.
package containers
