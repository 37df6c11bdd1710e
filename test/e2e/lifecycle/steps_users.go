package lifecycle

import (
	"fmt"
	"strings"
	"time"
)

// The steps of docs/authentication.md.

const (
	rootUser          = "root" // also the name of its role
	firstRootPassword = "root-0"
	// appUser runs the workload. No step changes it.
	appUser     = "app"
	appPassword = "app-0"
)

var (
	// people are the users that come and go.
	people = []string{"alice", "bob"}
	// applications each have a role and a prefix of the same name.
	applications = []string{"billing", "shop"}
)

// userScript collects the commands of a step while it applies them to the model.
type userScript struct {
	*model
	commands []command
}

func (s *userScript) add(done string, args ...string) {
	s.commands = append(s.commands, offline(args...).orAlready(done))
	s.usersChangedInBackup = s.backup
}

func (s *userScript) setRole(name string, p permission) {
	if s.roles[name] == noAccess {
		s.add("role name already exists", "role", "add", name)
	}
	if s.roles[name] != p {
		s.add("", "role", "grant-permission", name, string(p), name+"/", "--prefix")
		s.roles[name] = p
	}
}

func (s *userScript) addUser(name string, u user) {
	s.add("user name already exists", "user", "add", name+":"+u.password)
	if name != rootUser { // "auth enable" grants root its role
		s.add("", "user", "grant-role", name, u.role)
	}
	s.setUser(name, u)
}

func (s *userScript) setPassword(name, password string) {
	s.add("", "user", "passwd", name, "--interactive=false")
	s.commands[len(s.commands)-1].input = password + "\n"
	s.setUser(name, user{password, s.users[name].role})
}

// run returns the step that types the commands.
func (s *userScript) run(m mistake) func(*run) {
	return func(r *run) {
		for _, c := range s.commands {
			online := r.online(c.args...)
			online.input, online.done = c.input, c.done
			if c.input != "" && c.args[2] == rootUser {
				r.changeRootPassword(online)
			} else {
				r.perform(online, m)
			}
		}
		r.backups.usersChanged = time.Now()
	}
}

// changeRootPassword changes the password that the command itself needs. A repetition after a timeout may find it changed.
func (r *run) changeRootPassword(c command) {
	r.succeed(c.orAlready("authentication failed"))
	r.operator.root.setLogin(login{rootUser, strings.TrimSpace(c.input)})
}

var enableAuth = kind{
	name:     "enable-auth",
	mistakes: []mistake{twice},
	weight:   func(m *model) int { return weightIf(!m.auth, 4) },
	plan: func(m *model, c *choices) func(*run) {
		s := &userScript{model: m}
		if _, exists := m.users[rootUser]; exists {
			c.describe("with the existing users")
		} else {
			c.describe("with new users %s and %s", rootUser, appUser)
			s.addUser(rootUser, user{firstRootPassword, rootUser})
			s.setRole(workloadRole, readWrite)
			s.addUser(appUser, user{appPassword, workloadRole})
		}
		s.add("", "auth", "enable")
		m.auth = true
		return s.run(c.mistake)
	},
}

var disableAuth = kind{
	name:     "disable-auth",
	mistakes: []mistake{twice},
	weight:   func(m *model) int { return weightIf(m.auth, 1) },
	plan: func(m *model, c *choices) func(*run) {
		c.describe("and keep the users")
		s := &userScript{model: m}
		s.add("", "auth", "disable")
		m.auth = false
		return s.run(c.mistake)
	},
}

// changeUsers makes three changes, with or without authentication enabled.
var changeUsers = kind{
	name:     "change-users",
	mistakes: []mistake{twice},
	weight:   func(m *model) int { return 2 + weightIf(m.auth, 2) + weightIf(m.backup && !m.usersChangedInBackup, 6) },
	plan: func(m *model, c *choices) func(*run) {
		s := &userScript{model: m}
		var changes []string
		for i := range 3 {
			changes = append(changes, s.change(c, fmt.Sprintf("%d.%d", c.number, i)))
		}
		c.describe("%s", strings.Join(changes, ", "))
		return s.run(c.mistake)
	},
}

// change makes one change and describes it. The serial makes passwords unique.
func (s *userScript) change(c *choices, serial string) string {
	name := pick(c, people...)
	u, exists := s.users[name]
	switch choice := c.IntN(4); {
	case !exists:
		role := pick(c, applications...)
		s.setRole(role, pick(c, readOnly, readWrite))
		s.addUser(name, user{name + "-" + serial, role})
		return fmt.Sprintf("add %s with role %s", name, role)
	case choice == 0:
		s.add("user name not found", "user", "delete", name)
		delete(s.users, name)
		return "delete " + name
	case choice == 1:
		s.setRole(u.role, map[permission]permission{readOnly: readWrite, readWrite: readOnly}[s.roles[u.role]])
		return fmt.Sprintf("make role %s %s", u.role, s.roles[u.role])
	case choice == 2 && s.auth:
		name = rootUser
	}
	s.setPassword(name, name+"-"+serial)
	return "new password for " + name
}
