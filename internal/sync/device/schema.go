package device

// SchemaVersion returns the version of the app's rows. The device writes this
// version, applies events up to it, and defers newer ones (D26).
func (d *Device) SchemaVersion() (int, error) {
	if d.o.SchemaVersion > 0 {
		return d.o.SchemaVersion, nil
	}
	version, err := d.store.SchemaVersion()
	if err == nil {
		d.schema.Store(int64(version))
	}
	return version, err
}

// SetSchemaVersion stores the version, and applies the deferred events that it
// makes readable. Errors: devicestore.ErrInvalid.
func (d *Device) SetSchemaVersion(version int) error {
	if err := d.store.SetSchemaVersion(version); err != nil {
		return err
	}
	_, err := d.applyDue()
	return err
}

// readable reports whether the app knows a version, as of the last call of
// SchemaVersion. An event that is deferred by mistake is applied by applyDue.
func (d *Device) readable(version int) bool {
	return version <= max(d.o.SchemaVersion, int(d.schema.Load()))
}
