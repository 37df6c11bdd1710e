package apply

import (
	"bufio"
	"fmt"
	"io"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Dump writes the logical state as text: equal for two replicas at the same index, whatever each has flushed or
// compacted, and different wherever their states are. The newest pairs are listed; the hash in the line before, etcd's
// HashKV, stands for all revisions that can still be read.
func (m *Machine) Dump(w io.Writer) error {
	view := m.kv.View()
	hash, err := view.HashKV(view.Revision())
	if err != nil {
		return fmt.Errorf("hash revisions: %w", err)
	}
	all, err := view.Range([]byte{0}, []byte{0}, mvcc.RangeOptions{})
	if err != nil {
		return fmt.Errorf("read pairs: %w", err)
	}
	b := bufio.NewWriter(w)
	fmt.Fprintf(b, "cluster %x entry %d term %d history %016x\n", m.clusterID, m.index, m.term, m.history.sum)
	fmt.Fprintf(b, "configuration %s\n", mustJSON(m.conf.get()))
	for _, one := range m.members.get() {
		fmt.Fprintf(b, "member %s\n", one.encode())
	}
	if r := m.roster.get(); r.Level > 0 {
		fmt.Fprintf(b, "level %d, change %d settled %t asked by %v, removed %x\n", r.Level, r.Change, r.Settled, r.Asked, r.Removed)
		for _, s := range r.Seats {
			fmt.Fprintf(b, "seat of %x since %d, aim %d, directory %x\n", s.Member, s.Since, s.Aim, s.Incarnation)
		}
	}
	for _, a := range m.alarms.get() {
		fmt.Fprintf(b, "alarm %s of member %x\n", a.Type, a.Member)
	}
	if c := m.checks.get(); c.Index > 0 {
		fmt.Fprintf(b, "%s; own %016x, decided %t: %016x, stirred %t\n", c, c.Hash, c.Decided, c.Verdict, c.Stirred)
	}
	for _, w := range m.windows.get() {
		fmt.Fprintf(b, "window of %x epoch %d high %d bits %08x\n", w.member, w.epoch, w.high, checksum(w.appendBits(nil)))
	}
	dumpUsers(b, m.auth.get())
	fmt.Fprintf(b, "revision %d compacted %d hash %08x\n", view.Revision(), view.CompactRevision(), hash.Hash)
	for _, l := range m.leases.All() {
		keys, _ := m.leases.Keys(l.ID)
		fmt.Fprintf(b, "lease %d of %d s: %q\n", l.ID, l.TTL, keys)
	}
	for _, kv := range all.KVs {
		fmt.Fprintf(b, "%q = %q create %d mod %d version %d lease %d\n",
			kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	return b.Flush()
}

func dumpUsers(b *bufio.Writer, a *authState) {
	if a.empty() {
		return
	}
	fmt.Fprintf(b, "authentication on: %t, revision %d, last off at %d\n", a.Enabled, a.Revision, a.Disabled)
	for _, name := range a.Users() {
		u := a.User(name)
		fmt.Fprintf(b, "user %s hash %q since %d, roles %q\n", name, u.Hash, u.Credentials, u.Roles)
	}
	for _, name := range a.Roles() {
		fmt.Fprintf(b, "role %s", name)
		for _, p := range a.Role(name).Permissions() {
			fmt.Fprintf(b, " %s [%q %q]", p.PermType, p.Key, p.RangeEnd)
		}
		b.WriteByte('\n')
	}
	for _, k := range a.keys {
		fmt.Fprintf(b, "token key of %x: %x\n", k.member, k.public[:4])
	}
}
