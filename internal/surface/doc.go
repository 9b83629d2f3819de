// Package surface is the seam between the relay and the protocols on its port.
//
// A surface provides a [Module]. The relay calls it in this order:
//
//  1. Declare binds the module's settings to its fields. Flags, help,
//     --print-config and docs/reference/settings.md follow from these declarations.
//  2. Routes lists its paths. Routing, the check for overlapping paths, pacing
//     and the labels of the response counters follow from this list.
//  3. Open gets a [Host] and returns the running [Surface]. The loops exist by
//     then, but do not run yet.
//  4. Surface.Report says what the metrics and the operator's page show.
//  5. Surface.Stop is called once for each [Phase], in order.
//
// internal/relay/config/modules.go lists the modules. There is no registry and
// no build tag, so a test can pass a list of its own.
//
// Thread rule: a Module does not change after Declare, and may be opened more
// than once. Surface.Serve runs on the loops; any goroutine may call the rest.
package surface
