package main

import (
	"path/filepath"
	"runtime"
)

// stateHome returns the directory where the user's programs keep their state,
// or "" if the environment names none.
func (a *app) stateHome() string {
	switch xdg, home := a.variable("XDG_STATE_HOME"), a.variable("HOME"); {
	case filepath.IsAbs(xdg):
		return xdg
	case runtime.GOOS == "windows":
		return a.variable("LOCALAPPDATA")
	case home != "":
		return filepath.Join(home, ".local", "state")
	}
	return ""
}
