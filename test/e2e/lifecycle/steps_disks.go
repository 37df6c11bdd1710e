package lifecycle

import (
	"os"
)

// The steps in which a member starts without its own data: see docs/troubleshooting.md.

// pickVictim prefers the first member. Its flags describe a complete cluster, so it can elect itself without any peer.
func pickVictim(m *model, c *choices) string {
	if m.first != "" && !c.oneIn(4) {
		return m.first
	}
	return pick(c, m.members...)
}

// wipeDisk loses the disk of a member. The service manager restarts the member with its usual flags, and later the operator replaces it.
var wipeDisk = kind{
	name:     "wipe-disk",
	mistakes: []mistake{twice, interrupted},
	weight: func(m *model) int {
		return weightIf(len(m.members) >= 3, 2+weightIf(m.first != "", 4))
	},
	plan: func(m *model, c *choices) func(*run) {
		name, how := pickVictim(m, c), planJoin(c)
		c.describe("%s", name)
		refusal := (*run).checkStaysOutside
		if name == m.first {
			refusal = (*run).checkRefusesToStart
			c.describe(", the first member")
			c.scenarios = append(c.scenarios, wipedFirstMember)
		}
		return func(r *run) {
			victim := r.machine(name)
			id := r.memberID(victim)
			r.crash(victim)
			r.wipe(victim)
			refusal(r, victim, "has lost its disk")
			if c.mistake == twice { // now on whatever the first start has left
				refusal(r, victim, "has lost its disk and is started again")
			}
			r.replaceInPlace(victim, id, how)
		}
	},
}

// The directories on which a member is started by mistake.
const (
	emptyDirectory    = "an empty directory"
	clonedDirectory   = "a copy of another member's directory"
	restoredDirectory = "a directory restored from a snapshot"
)

// startOnWrongDirectory starts a member on data that is not its own, and then on the right directory again.
var startOnWrongDirectory = kind{
	name:   "wrong-directory",
	weight: func(m *model) int { return weightIf(len(m.members) >= 3, 3) },
	plan: func(m *model, c *choices) func(*run) {
		name, directory := pickVictim(m, c), pick(c, emptyDirectory, clonedDirectory, restoredDirectory)
		other := pick(c, without(m.members, name)...)
		c.describe("%s on %s", name, directory)
		if name == m.first && directory == emptyDirectory {
			c.scenarios = append(c.scenarios, wipedFirstMember)
		}
		return func(r *run) {
			victim, wrong := r.machine(name), r.freshPath("wrong")
			switch directory {
			case clonedDirectory:
				r.rollingRestart([]*machine{r.machine(other)}, func(m *machine) { r.must(os.CopyFS(wrong, os.DirFS(m.dataDir))) })
			case restoredDirectory:
				file := r.freshPath("snapshot.db")
				r.ctl("snapshot", "save", file)
				r.succeed(restoreCommand(file, wrong, []*machine{victim}))
			}
			r.stop(victim)
			right := victim.dataDir
			victim.dataDir = wrong
			r.checkStaysOutside(victim, "is started on "+directory)
			victim.dataDir = right
			r.start(victim)
		}
	},
}
