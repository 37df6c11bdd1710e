// Package external tests the drills with real faults: observe, and --inject with --heal. The tests run in their own network and mount
// namespaces. The longer ones need QUORUMKV_DRILLS, which make drills sets.
package external
