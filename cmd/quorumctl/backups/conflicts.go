package backups

import (
	"fmt"
	"io"

	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// conflictReport says that a cluster ID has two histories in the folder.
type conflictReport struct {
	Earlier []string `json:"earlier_chains"`
	Later   []string `json:"later_chains"`
}

// findConflicts returns each place where the source of a backup lost history.
func findConflicts(lineages [][]chain.Chain) (conflicts []conflictReport) {
	previous := map[uint64][]string{} // by cluster
	for _, lineage := range lineages {
		var names []string
		for _, c := range lineage {
			names = append(names, c.Name)
		}
		id := lineage[0].ClusterID
		if earlier := previous[id]; earlier != nil {
			conflicts = append(conflicts, conflictReport{earlier, names})
		}
		previous[id] = names
	}
	return conflicts
}

func (c conflictReport) write(out io.Writer, repo backup.Repository) {
	fmt.Fprintf(out, "CONFLICT: %s lacks history that %s has: the source lost its data, or was restored.\n", c.Later[0],
		c.Earlier[len(c.Earlier)-1])
	fmt.Fprintf(out, "      If that was intended, move the earlier chains away: %s\n", moveCommand(repo, c.Earlier))
	fmt.Fprintf(out, "      If not, stop the backup, repair the cluster, and move the later chains away: %s\n", moveCommand(repo, c.Later))
}
