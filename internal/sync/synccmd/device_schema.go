package synccmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/sync/device"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const deviceSchemaHelp = `Prints or sets the schema version of your app's rows. It starts at 1.

   sluice device schema
   sluice device schema 2

The device writes rows with this version. It defers events of a higher version, and
refuses to edit or delete their rows. Raising the version applies them.`

func (a *app) deviceSchemaCommand() *cli.Command {
	return a.deviceSubcommand("schema", "print or set the schema version of your app's rows", "[VERSION]", deviceSchemaHelp, (*deviceRun).schema)
}

func (r *deviceRun) schema(context.Context) error {
	args, err := r.arguments(0, 1)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		return r.with(r.printSchema)
	}
	version, err := r.parseSchemaVersion(args[0])
	if err != nil {
		return err
	}
	return r.with(func(d *device.Device) error { return d.SetSchemaVersion(version) })
}

func (r *deviceRun) printSchema(d *device.Device) error {
	version, err := d.SchemaVersion()
	if err == nil {
		_, err = fmt.Fprintln(r.out, version)
	}
	return err
}

func (r *deviceRun) parseSchemaVersion(text string) (int, error) {
	version, err := strconv.Atoi(text)
	if err != nil || version < 1 || version > devicestore.MaxSchemaVersion {
		return 0, r.usage("a schema version is a whole number from 1 to %d", devicestore.MaxSchemaVersion)
	}
	return version, nil
}
