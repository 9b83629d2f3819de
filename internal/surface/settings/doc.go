// Package settings names the variables that the relay and its clients share.
package settings
