package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/sluice-relay/sluice/internal/admin/doctor"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

func (a *app) runLastHour(ctx context.Context, o doctor.Options, asJSON bool) error {
	if err := checkLastHour(o); err != nil {
		return cmdline.UsageError{Err: fmt.Errorf("--%s %w", flagDoctorHour, err)}
	}
	report, err := doctor.ReadLastHour(ctx, o)
	if report != nil {
		out := a.Stdout
		if asJSON {
			out = a.JSONOut()
		}
		if err := writeLastHour(out, report, asJSON); err != nil {
			return fmt.Errorf("doctor: %w: %w", errUnwritten, err)
		}
	}
	if err != nil {
		return fmt.Errorf("doctor: %w", err)
	}
	return nil
}

func checkLastHour(o doctor.Options) error {
	switch {
	case o.Publish:
		return errors.New("runs no checks, so it cannot be combined with --publish")
	case !o.AdminGiven && !doctor.UsesDefaultAdmin(o.Relay), o.Admin == "":
		return fmt.Errorf("needs the admin listener of %s: pass the address in its SLUICE_ADMIN as --admin", o.Relay)
	}
	return nil
}

func writeLastHour(w io.Writer, report *doctor.LastHour, asJSON bool) error {
	if !asJSON {
		_, err := io.WriteString(w, report.Text())
		return err
	}
	text, err := json.Marshal(report)
	if err == nil {
		_, err = w.Write(append(termsafe.AppendJSON(nil, text), '\n'))
	}
	return err
}
