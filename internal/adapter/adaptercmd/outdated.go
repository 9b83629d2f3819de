package adaptercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/adapter"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/client/cmdline"
)

// otherBuild says how the adapter in dir differs from this program. It returns ""
// if it does not, or does not run.
func otherBuild(dir string) string {
	running, err := adapter.Find(dir)
	switch this := adapter.ThisBuild(); {
	case err != nil, running.Build == this:
		return ""
	case running.Build.ModifiedUnix < this.ModifiedUnix:
		return "an older build"
	}
	return "another build"
}

// replaceOtherBuild restarts a running adapter that is not this program (R1540),
// unless it runs in the foreground (R2445).
func (a *app) replaceOtherBuild(ctx context.Context, cmd *cli.Command, dir string) error {
	other := otherBuild(dir)
	if other == "" {
		return nil
	}
	if foregroundAdvice(dir) != "" {
		if !a.brief { // an offer warns once, after all tools
			a.printWarnings([]string{buildWarning(dir, "")})
		}
		return nil
	}
	if cmd.Bool("dry-run") {
		fmt.Fprintf(a.Stdout, "Dry run: the running adapter, %s of sluice, would be replaced.\n", other)
		return nil
	}
	if err := a.restartAdapter(ctx, dir); err != nil {
		return fmt.Errorf("could not replace the running adapter: %w", err)
	}
	fmt.Fprintf(a.Stdout, "Replaced the running adapter, which was %s of sluice.\n", other)
	return nil
}

// buildWarning advises an install command, or a restart by hand, if the adapter in dir
// is not this program (R1541). Otherwise it returns "".
func buildWarning(dir, install string) string {
	other := otherBuild(dir)
	if other == "" {
		return ""
	}
	advice := cmp.Or(foregroundAdvice(dir), fmt.Sprintf(`to replace it, run "%s" again`, install))
	return fmt.Sprintf("the running adapter is %s of sluice; %s", other, advice)
}

// adviseInstall adds to a status what installing again would put right.
func (a *app) adviseInstall(ctx context.Context, dir string, status *adapter.Status) {
	warn := func(text string) { status.Warnings = append(status.Warnings, text) }
	install := "sluice adapter install TOOL"
	if len(status.Tools) > 0 {
		install = "sluice adapter install " + status.Tools[0].Name
	}
	failing := slices.ContainsFunc(status.Tools, fails)
	logins, _ := a.Logins() // a damaged file has no login to advise
	if len(logins) > 0 && logins.Find(status.Relay) != 0 {
		if failing {
			warn(fmt.Sprintf(`your default login is %s; to move the adapter there, run "%s" again`, logins[0].URL, install))
		}
		install += " --" + cmdline.FlagURL + " " + status.Relay
	}
	if warning := buildWarning(dir, install); warning != "" {
		warn(warning)
	}
	if i := logins.Find(status.Relay); i < 0 || !isBetterLogin(ctx, dir, logins[i], failing) {
		return
	}
	advice := fmt.Sprintf(`the adapter does not have the token of your login; run "%s" again`, install)
	if !failing {
		warn(advice)
	}
	for i, tool := range status.Tools {
		if fails(tool) {
			status.Tools[i].Error = advice // the adapter's own advice is to log in
		}
	}
}

func fails(t adapter.ToolStatus) bool { return !t.Connected && t.Error != "" }

// isBetterLogin reports whether the adapter lacks a login's token, which its relay
// accepts. A token that the user chose is left alone while it works (R1542).
func isBetterLogin(ctx context.Context, dir string, login client.Login, failing bool) bool {
	s, err := adapter.LoadSettings(dir)
	if err != nil || s.Token == login.AdapterToken {
		return false
	}
	if !s.FromLogin && (!failing || s.Accepted(ctx)) {
		return false
	}
	s.UseLogin(login)
	return s.Accepted(ctx)
}
