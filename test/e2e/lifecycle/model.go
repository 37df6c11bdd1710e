package lifecycle

import (
	"maps"
	"slices"
)

// machineNames are the machines that can run a member. A machine keeps its addresses for the whole run.
var machineNames = []string{"n1", "n2", "n3", "n4", "n5"}

// model says what must hold between two steps. It is computed from the seed alone and never reads the cluster.
type model struct {
	contents

	// members are the machines in the cluster, sorted. Between steps there are 1, 3 or 5, and all are voters.
	members []string
	// onEtcd is set until the data has been migrated. The only member is then etcd.
	onEtcd bool
	// outdated are the members that still run the previous release.
	outdated []string
	// first is the member that started as a cluster of one, if it is still a member. Its flags name no other member.
	first string
	// derived is set if the cluster began with existing data: after a restore, a recovery or a migration.
	derived bool

	// compression is set once the cluster compresses large values. A recovery keeps the setting.
	compression bool

	// logins are all passwords that were ever set. Each one must work exactly while contents has it.
	logins []login

	tls bool
	// certificates counts the client certificates issued for each name. Only the newest one of a name may connect.
	certificates map[string]int

	// snapshot is what the snapshot file holds, nil if there is no file.
	snapshot *contents
	// backup is set while a continuous backup runs.
	backup bool
	// usersChangedInBackup is set if users changed after the continuous backup took its first snapshot of this cluster.
	usersChangedInBackup bool
}

// contents is the replicated state: what a backup must save and a restore must bring back.
type contents struct {
	keys  map[string]string // all keys below dataPrefix
	users map[string]user
	roles map[string]permission // a role applies to the prefix NAME/
	auth  bool
}

type user struct{ password, role string }

type login struct{ user, password string }

// permission has the names that "quorumctl role grant-permission" takes.
type permission string

const (
	noAccess  permission = ""
	readOnly  permission = "read"
	readWrite permission = "readwrite"
)

func newModel() *model {
	return &model{
		contents:     contents{keys: map[string]string{}, users: map[string]user{}, roles: map[string]permission{}},
		certificates: map[string]int{},
	}
}

func (c contents) clone() contents {
	c.keys, c.users, c.roles = maps.Clone(c.keys), maps.Clone(c.users), maps.Clone(c.roles)
	return c
}

func (m *model) clone() *model {
	c := *m
	c.contents = m.contents.clone()
	c.members, c.outdated, c.logins = slices.Clone(m.members), slices.Clone(m.outdated), slices.Clone(m.logins)
	c.certificates = maps.Clone(m.certificates)
	return &c
}

// access is what a client that is known under a name may do below the prefix of an application.
func (c contents) access(name, application string) permission {
	switch role := c.users[name].role; {
	case !c.auth, role == rootUser:
		return readWrite
	case role == application:
		return c.roles[role]
	}
	return noAccess
}

// accepts reports whether a login succeeds while authentication is enabled.
func (c contents) accepts(l login) bool { return c.users[l.user].password == l.password }

func (m *model) setUser(name string, u user) {
	m.users[name] = u
	if l := (login{name, u.password}); !slices.Contains(m.logins, l) {
		m.logins = append(m.logins, l)
	}
}

// rootPassword is the password that the operator uses. Clients have it before root exists, so that they keep working when
// authentication is enabled.
func (c contents) rootPassword() string {
	if root, ok := c.users[rootUser]; ok {
		return root.password
	}
	return firstRootPassword
}

// upToDate reports whether all members run the build under test. The recoveries and the takeover require that, because their steps use flags
// and expect refusals that the previous release may lack.
func (m *model) upToDate() bool { return !m.onEtcd && len(m.outdated) == 0 }

// onPreviousRelease reports whether the cluster has yet to begin its upgrade.
func (m *model) onPreviousRelease() bool { return len(m.outdated) == len(m.members) }

// spare returns the machines that run no member.
func (m *model) spare() []string { return without(machineNames, m.members...) }

// add puts a machine into the cluster. It gets the previous release only if no member has been upgraded yet.
func (m *model) add(name string) {
	if m.onPreviousRelease() {
		m.outdated = append(m.outdated, name)
	}
	m.members = append(m.members, name)
	slices.Sort(m.members)
}

func (m *model) remove(name string) {
	m.members, m.outdated = without(m.members, name), without(m.outdated, name)
	if m.first == name {
		m.first = ""
	}
}

// derive replaces the cluster by a new one that begins with existing data.
func (m *model) derive(members []string, c contents) {
	m.members, m.contents = slices.Clone(members), c.clone()
	m.derived, m.first = true, ""
	m.onEtcd, m.usersChangedInBackup = false, false
	if len(members) == 1 {
		m.first = members[0]
	}
}

// without returns a copy of a list that lacks some elements.
func without[T comparable](all []T, some ...T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(e T) bool { return slices.Contains(some, e) })
}
