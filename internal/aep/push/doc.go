// Package push tells registered browsers of open questions and ended runs, by Web Push.
//
// The hub calls the package only while a device is registered, and only for three
// types of events. From there, news takes two steps, each with bounded queues:
//
//   - news.go: a goroutine for each fleet with news gives a notice to each device that
//     may have it.
//   - deliver.go: a goroutine for each device with notices waits until they are due,
//     asks the summaries whether they still stand (standing.go), and sends one message
//     for all.
//
// So a busy fleet or a slow push service holds up only itself. routes.go answers
// requests, devices.go registers, holder.go checks tokens, file.go stores, message.go
// words, allowance.go limits topics, vapid.go signs, and send.go and hosts.go guard
// what is dialled. erase.go removes the devices of an erased fleet.
//
// A notice counts as told once its push service has answered. A crash in between
// repeats the message under the same tag, which browsers show once.
//
// Thread rule: any goroutine, but Register, Remove, Test and Stop wait for the disk or
// the network, so loops must not call them. Service.mu is never held across I/O, and
// nothing is locked under it.
//
// The contract is docs/protocols/push.md.
package push
