package apply

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Replicas compare their histories through the log. A check marks an entry. Every replica notes its own history hash after that
// entry, and every member reports its hash by a command. The hash that a majority of the voters has reported is the verdict. A
// replica with another hash has diverged, and stops when it applies the report that decides.
//
// etcd does not have these two commands. Executing one twice does no harm, so they skip the dedupe windows. Therefore even a
// replica with wrong windows finds out that it has diverged.

const reportBytes = 2 + 8 + 8

// CheckRequest returns the command that lets all replicas note their history hash.
func CheckRequest() []byte { return []byte{ownRequest, kindCheck} }

// ReportRequest returns the command that reports the hash which its member noted at the check at index.
func ReportRequest(index, hash uint64) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{ownRequest, kindReport}, index)
	return binary.LittleEndian.AppendUint64(b, hash)
}

// Check is the newest comparison of histories, as far as this replica has applied the log. It never changes.
type Check struct {
	// Index is that of the entry after which hashes are compared, or 0 before the first check.
	Index uint64
	// Hash is this replica's own hash after that entry. All other fields are the same on every replica.
	Hash uint64
	// Decided is set once a majority of the voters has reported one hash, the Verdict.
	Decided bool
	Verdict uint64
	// Stirred is set once a command that is no check and no report was applied after the check's entry.
	Stirred bool
	// Reports is in order of members. Before the verdict the first report of a member counts. After it the newest one counts,
	// because a member that has diverged rebuilds its state and reports again.
	Reports []Report
}

// Report is the hash that a member noted.
type Report struct{ Member, Hash uint64 }

// Diverged reports whether the majority has another history than this replica.
func (c *Check) Diverged() bool { return c.Decided && c.Hash != c.Verdict }

// Reported returns what a member reported.
func (c *Check) Reported(member uint64) (hash uint64, ok bool) {
	at, ok := c.find(member)
	if !ok {
		return 0, false
	}
	return c.Reports[at].Hash, true
}

// Agreeing lists the members that reported the verdict.
func (c *Check) Agreeing() []uint64 {
	var ids []uint64
	for _, r := range c.Reports {
		if c.Decided && r.Hash == c.Verdict {
			ids = append(ids, r.Member)
		}
	}
	return ids
}

// Disputed reports whether members differ, and no majority says which of them is right.
func (c *Check) Disputed() bool {
	return !c.Decided && slices.ContainsFunc(c.Reports, func(r Report) bool { return r.Hash != c.Reports[0].Hash })
}

// Hopeless reports whether no hash can get a majority of the voters any more.
func (c *Check) Hopeless(voters Voters) bool {
	most, missing := 0, 0
	for _, id := range voters {
		if hash, ok := c.Reported(id); ok {
			most = max(most, c.count(voters, hash))
		} else {
			missing++
		}
	}
	return !c.Decided && most+missing < voters.Quorum()
}

// Stranded reports whether the check is undecided although a majority of the voters has reported one hash. That happens when the voters
// change after the reports: only a report decides a check, and no further one may come.
func (c *Check) Stranded(voters Voters) bool {
	return !c.Decided && slices.ContainsFunc(c.Reports, func(r Report) bool { return c.count(voters, r.Hash) >= voters.Quorum() })
}

// String names the check and what was reported.
func (c *Check) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "check at index %d", c.Index)
	for _, r := range c.Reports {
		fmt.Fprintf(&b, ", member %x has %016x", r.Member, r.Hash)
	}
	return b.String()
}

func (c *Check) find(member uint64) (int, bool) {
	return slices.BinarySearchFunc(c.Reports, member, func(r Report, id uint64) int { return cmp.Compare(r.Member, id) })
}

// count is how many of the voters reported a hash.
func (c *Check) count(voters Voters, hash uint64) int {
	return voters.Count(func(id uint64) bool {
		h, ok := c.Reported(id)
		return ok && h == hash
	})
}

// reported returns the check with one more report. False means that the report changes nothing.
func (c *Check) reported(r Report, index uint64, voters Voters) (*Check, bool) {
	at, known := c.find(r.Member)
	if index == 0 || index != c.Index || known && (!c.Decided || c.Reports[at] == r) {
		return c, false
	}
	next := *c
	next.Reports = slices.Clone(c.Reports)
	if known {
		next.Reports[at] = r
	} else {
		next.Reports = slices.Insert(next.Reports, at, r)
	}
	if !next.Decided && next.count(voters, r.Hash) >= voters.Quorum() {
		next.Decided, next.Verdict = true, r.Hash
	}
	return &next, true
}

// DivergedError stops a machine whose history differs from that of the majority. It is damage: the state is rebuilt from that of a
// member that agrees with the majority.
type DivergedError struct{ Check *Check }

func (e *DivergedError) Error() string {
	var by []string
	for _, id := range e.Check.Agreeing() {
		by = append(by, fmt.Sprintf("%x", id))
	}
	return fmt.Sprintf("history hash %016x at index %d%s%016x (members %s): %v", e.Check.Hash, e.Check.Index, divergedText,
		e.Check.Verdict, strings.Join(by, ", "), backend.ErrDamaged)
}

// divergedText identifies a [DivergedError] in a quarantine marker. Every release has written it, so it must not change.
const divergedText = ", the majority has "

func (e *DivergedError) Unwrap() error { return backend.ErrDamaged }
