package aepwsstore

import "strings"

// fleetMark encloses the fleet's name at the start of a tenant column. No client
// can send this byte, because it is not UTF-8. A relay that knows no fleets can
// therefore share the file, and delivers only the default fleet's rows.
const fleetMark = "\xff"

// tenantColumn encodes a fleet and a tenant. The default fleet has no prefix,
// unless the tenant could be mistaken for one.
func tenantColumn(fleet, tenant string) []byte {
	if fleet == "" && !strings.HasPrefix(tenant, fleetMark) {
		return []byte(tenant)
	}
	return []byte(fleetMark + fleet + fleetMark + tenant)
}

// splitTenantColumn is the inverse of tenantColumn.
func splitTenantColumn(column string) (fleet, tenant string) {
	rest, marked := strings.CutPrefix(column, fleetMark)
	if !marked {
		return "", column
	}
	fleet, tenant, _ = strings.Cut(rest, fleetMark)
	return fleet, tenant
}

func validFleet(name string) bool {
	return len(name) <= MaxNameBytes && !strings.Contains(name, fleetMark)
}
