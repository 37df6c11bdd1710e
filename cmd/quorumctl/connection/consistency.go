package connection

import (
	"fmt"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// ConsistencyUsage is the help of the flag --consistency.
const ConsistencyUsage = "read consistency: l (linearizable, confirmed by a quorum) or s (serializable, local and possibly stale)"

// ParseConsistency reads the flag --consistency.
func ParseConsistency(value string) (serializable bool, err error) {
	switch value {
	case "l":
		return false, nil
	case "s":
		return true, nil
	default:
		return false, exit.BadValue(fmt.Sprintf("unknown consistency flag %q", value), "consistency", value, "l, s")
	}
}
