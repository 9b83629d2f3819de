// Package install installs Sluice in each way that docs/reference/install.md
// describes, and relays an event with the installed program. It also boots the
// .deb under systemd, and runs the commands of docs/team.md there, taken from the
// page itself.
//
// The tests work on a tagged copy of the work tree and install only into
// temporary directories. They take minutes on an empty build cache, so they run
// only under "make test-install", which sets SLUICE_NFPM.
package install
