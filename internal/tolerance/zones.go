package tolerance

import (
	"maps"
	"slices"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// Zones predicts the loss of each zone, in order of their names. It assumes that a member without a zone is outside all of them.
func Zones(s *uiapi.ClusterStatus) (all []zones.Zone) {
	members, voters := map[string][]string{}, map[string]int{}
	for _, m := range s.Members {
		members[m.Zone] = append(members[m.Zone], m.ID)
		if m.Votes {
			voters[m.Zone]++
		}
	}
	delete(members, "")
	for _, name := range slices.Sorted(maps.Keys(members)) {
		all = append(all, zones.Zone{Name: name, Voters: voters[name], Margin: Margin(s, members[name]...)})
	}
	return all
}
