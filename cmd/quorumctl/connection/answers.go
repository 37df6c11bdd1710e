package connection

import (
	"fmt"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/judge"
)

// summary says what the endpoints that answer mean for the request that failed, or nothing if there are none.
func (r reach) summary(conditions []judge.Condition) string {
	var well, others []string
	for i, c := range conditions {
		if c == judge.Serving {
			well = append(well, r.endpoints[i])
		} else {
			others = append(others, r.endpoints[i])
		}
	}
	switch {
	case len(well) == 0:
		return ""
	case len(others) == 0:
		return fmt.Sprintf("%s now; try again, and raise %s if the error persists", Answering(well), r.limit)
	default:
		return fmt.Sprintf("%s; to skip the other endpoints, try again with --endpoints %s", Answering(well), shellword.Quote(strings.Join(well, ",")))
	}
}

// Answering says that these endpoints answer.
func Answering(endpoints []string) string {
	if len(endpoints) == 1 {
		return endpoints[0] + " responds"
	}
	last := len(endpoints) - 1
	return strings.Join(endpoints[:last], ", ") + " and " + endpoints[last] + " respond"
}
