package agui

import "testing"

// TestAThreadSurvivesRandomSteps runs a few seeds, and many with
// SLUICE_SLOW=1. To repeat one, set SLUICE_CASE to its name, such as "seed 7".
//
// Covers R5124, R5125, R5126, R5127, R5130.
func TestAThreadSurvivesRandomSteps(t *testing.T) {
	runCases(t, plainPackages.Modules(t), "seeded.mjs", "")
}
