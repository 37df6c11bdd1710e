package lifecycle

// The step of docs/upgrades.md.

// upgrade is a rolling upgrade from the previous release. It may be left unfinished, so that later steps meet a cluster of two builds.
var upgrade = kind{
	name: "upgrade",
	weight: func(m *model) int {
		return weightIf(len(m.outdated) > 0, 7+weightIf(len(m.outdated) < len(m.members), 14))
	},
	plan: func(m *model, c *choices) func(*run) {
		count := len(m.outdated)
		if count > 1 && c.oneIn(2) {
			c.mistake, count = interrupted, 1+c.IntN(count-1)
		}
		names := pickSome(c, count, m.outdated)
		m.outdated = without(m.outdated, names...)
		c.describe("%v from release %s", names, PreviousRelease)
		return func(r *run) {
			r.rollingRestart(r.machinesNamed(names), func(m *machine) { m.server = r.current.Server })
			r.operator.quorumctl = r.current.Quorumctl
		}
	},
}
