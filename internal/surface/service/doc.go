// Package service reads the settings that systemd gives the packaged relay, for
// commands that run beside it with --service (R1510).
//
// It reads the installed sluice.service with its drop-ins, the environment files
// that those name, and the enabled socket units. Without an installed unit it
// assumes the packaged one. It never asks systemd, so it sees what the next start
// gets after a daemon-reload, also while the relay is down. It writes nothing.
//
// Thread rule: Settings are immutable, and any goroutine but a loop may load them.
//
// Specification: systemd.syntax(7), systemd.unit(5), systemd.exec(5) and
// systemd.socket(5).
package service
