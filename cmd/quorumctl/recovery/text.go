package recovery

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/storage/recovery"
)

// planText is the text of `recover --plan`.
type planText struct {
	run recoverRun
	recovery.Plan
}

func (t planText) write(w io.Writer) {
	fmt.Fprintf(w, "Plan: a new cluster of one member from %s, member %s (%s) of cluster %s. Nothing has been changed yet.\n",
		display.Text(t.run.dir), t.Member.ID, nameOf(t.Member), t.ClusterID)
	if t.Removed {
		fmt.Fprintf(w, "This member was removed from that cluster, which may have accepted more writes since.\n")
	}
	if t.Refused != "" {
		fmt.Fprintf(w, "\nWarning: this is not the cluster's data. Other members refused this directory: %s\n"+
			"To recover their data, use the directory of one of those members.\n", display.Text(t.Refused))
	}
	fmt.Fprintf(w, "\nKept\n")
	fmt.Fprintf(w, "  everything up to index %d of term %d\n", t.Index, t.Term)
	keys, leases := display.Count(t.Keys, "key"), display.Count(t.Leases, "lease")
	if t.run.raise {
		fmt.Fprintf(w, "  revision %d: %s; %s (TTLs restart)\n", t.Revision, keys, leases)
	} else {
		fmt.Fprintf(w, "  revision %d, %s: %s with their history; %s (TTLs restart)\n",
			t.Revision, datadir.Compacted(t.CompactRevision), keys, leases)
	}
	if t.Index > t.Applied {
		fmt.Fprintf(w, "  %s from the WAL, the rest from the state file\n", datadir.Indexes(t.Applied+1, t.Index))
	}
	if t.Fallback != "" {
		fmt.Fprintf(w, "  the current state is lost, so the plan uses %s,\n  which passed the full check and which the WAL continues\n", t.Fallback)
	}
	if u := t.Uncertain; u != nil {
		fmt.Fprintf(w, "  kept although this member does not know them to be committed: %s. Unacknowledged writes\n"+
			"  among them may take effect, as after a request that timed out\n", datadir.Indexes(u.First, u.Last))
	}
	t.writeLoss(w)
	if !t.run.raise && t.run.mayLackWrites {
		fmt.Fprintf(w, "\nThe revision is kept as requested, so the revisions of lost writes will be issued again. A client that saw them\n"+
			"can miss events, or match a stale revision.\n")
	}
	fmt.Fprintf(w, "\nA backup can be newer than this member. If `quorumctl backup status` or `quorumctl snapshot status` shows a revision\n"+
		"of this cluster above %d, restore that backup instead.\n", t.Revision)
	flags := t.run.stopFlag()
	if flags != "" {
		fmt.Fprintf(w, "Such a backup can contain the write that --stop-before-index drops, so try it on a test member first.\n")
	}
	fmt.Fprintf(w, "\nTo do it: quorumctl recover %s --accept-loss %s --to %s%s%s\n",
		shellword.Quote(t.run.dir), t.Token, shellword.Quote(t.run.to), flags, t.run.revisionFlag())
}

func (t planText) losesNothing() bool {
	keepsMetadata := t.Alarms == 0 && t.LostFence == ""
	return !t.run.mayLackWrites && len(t.Dropped) == 0 && keepsMetadata
}

func (t planText) writeLoss(w io.Writer) {
	fmt.Fprintf(w, "\nLost\n")
	for _, m := range t.Dropped {
		fmt.Fprintf(w, "  member %s (%s) at %s is not part of the new cluster\n", m.ID, display.Text(m.Name),
			display.Text(strings.Join(m.PeerURLs, ",")))
	}
	t.writeCorruptRows(w)
	if o := t.Omitted; o != nil {
		fmt.Fprintf(w, "  %s of the WAL, including any acknowledged changes of keys, leases, users and roles\n", datadir.Indexes(o.First, o.Last))
	}
	if d := t.Damaged; d != nil {
		follows := ""
		if d.Last > 0 {
			follows = " and all later entries"
		}
		fmt.Fprintf(w, "  %s%s: %s\n", datadir.Indexes(d.First, d.Last), follows, display.Text(t.Reason))
	}
	if t.CutOff != "" {
		fmt.Fprintf(w, "  the last write in the WAL, which is corrupt: %s.\n"+
			"  If the member was killed or lost power during that write, it was never acknowledged; otherwise "+
			"the disk lost it\n", t.CutOff)
	}
	if len(t.Dropped) > 0 {
		last := t.Index
		if t.Omitted != nil {
			last = t.Omitted.Last
		}
		fmt.Fprintf(w, "  any writes that the other members acknowledged after index %d; this data directory has no "+
			"record of them\n", last)
	}
	if t.LostFence != "" {
		fmt.Fprintf(w, "  the fence against the clusters that earlier recoveries replaced: %s\n", t.LostFence)
	}
	if t.Alarms > 0 {
		fmt.Fprintf(w, "  %s (raised again if the cause persists)\n", display.Count(t.Alarms, "alarm"))
	}
	if t.run.raise {
		fmt.Fprintf(w, "  the history, which is compacted: the revision is raised, so that watching clients read all keys again\n")
	} else if t.losesNothing() {
		fmt.Fprintf(w, "  nothing\n")
	}
}

// nameOf returns a member's name. The directory of a removed member may not have it any more.
func nameOf(m recovery.Member) string { return cmp.Or(display.Text(m.Name), "name unknown") }

func (r recoverRun) writeDone(w io.Writer, p recovery.Plan, founded recovery.Founded, revision int64) {
	fmt.Fprintf(w, "%s holds member %s of the new cluster %s, at revision %d.\n", display.Text(r.to), founded.MemberID, founded.ClusterID, revision)
	if name := p.Member.Name; name != "" {
		fmt.Fprintf(w, "Start it with the flags of %s, but without --initial-cluster:\n", display.Text(name))
		fmt.Fprintf(w, "  quorumkv --name %s --data-dir %s ...\n", shellword.Quote(name), shellword.Quote(r.to))
	} else {
		fmt.Fprintf(w, "Start it with the member's former flags, including its --name, but without --initial-cluster:\n")
		fmt.Fprintf(w, "  quorumkv --data-dir %s ...\n", shellword.Quote(r.to))
	}
	fmt.Fprintf(w, "%s is unchanged. Do not start it, or any other member of the old cluster, where clients can reach it:\n"+
		"it would serve stale data.", display.Text(r.dir))
	if !r.raise {
		fmt.Fprintf(w, " Clients that cache keys, or watch from a revision above %d, must read all keys\nagain.", p.Revision)
	}
	fmt.Fprintln(w)
}
