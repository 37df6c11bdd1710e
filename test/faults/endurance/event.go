package endurance

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// host is a machine of test/deploy/machines/ansible/staging.sh.
type host string

const (
	observed   host = "kv1" // the member that is never restarted
	backupHost host = "other"
)

var (
	members     = []host{observed, "kv2", "kv3"}
	restartable = members[1:]
	killable    = []host{"kv2", "kv3", backupHost}
	addresses   = map[host]string{
		"kv1": "10.0.0.1", "kv2": "10.0.0.2", "kv3": "10.0.0.3", backupHost: "10.0.0.9", "app1": "10.0.0.8", "app2": "10.0.0.11",
	}
)

func without(hosts []host, omitted host) []host {
	return slices.DeleteFunc(slices.Clone(hosts), func(h host) bool { return h == omitted })
}

type kind string

const (
	crash      kind = "crash"       // SIGABRT, after which the member or the backup exits as it does after a panic
	kill       kind = "kill"        // SIGKILL
	powerCut   kind = "power-cut"   // all processes of the host are killed, and it boots after the duration
	partition  kind = "partition"   // the member cannot reach its peers
	disconnect kind = "disconnect"  // the member can reach neither peers nor clients
	hungDisk   kind = "hung-disk"   // the member's volume is frozen
	fullDisk   kind = "full-disk"   // the member's volume has no space
	fullBackup kind = "full-backup" // the backup's volume has no space
	outage     kind = "outage"      // kv1 is disconnected, and the others lose power; the named member returns first

	reboot     kind = "reboot"      // the host shuts down, and boots after the duration
	moveLeader kind = "move-leader" // to the named member
	reload     kind = "reload"      // of HAProxy
	playbook   kind = "playbook"    // changes a setting of kv2 and kv3, which restarts them
	switchover kind = "switchover"  // of Patroni
	quiet      kind = "quiet"       // nothing happens
)

var kinds = map[kind]struct {
	targets []host // nil if the event names no host
	isFault bool   // otherwise it is planned
}{
	crash:      {killable, true},
	kill:       {killable, true},
	powerCut:   {restartable, true},
	partition:  {members, true},
	disconnect: {members, true},
	hungDisk:   {members, true},
	fullDisk:   {members, true},
	fullBackup: {nil, true},
	outage:     {restartable, true},
	reboot:     {restartable, false},
	moveLeader: {members, false},
	reload:     {},
	playbook:   {},
	switchover: {},
	quiet:      {},
}

// event is a fault or planned work. It lasts until its length has passed and the events during it have ended.
type event struct {
	kind   kind
	target host
	length time.Duration
	during []event
	at     time.Duration // the earliest start, counted from the start of the run or of the surrounding event
}

func (e event) String() string {
	text := strings.TrimSpace(fmt.Sprint(e.kind, " ", e.target))
	if e.length > 0 {
		text += " " + e.length.String()
	}
	for _, inner := range e.during {
		text += " + " + inner.String()
	}
	return text
}

func (e event) disablesMember() bool {
	return slices.Contains(members, e.target) && e.kind != moveLeader
}

// breaksQuorum reports whether the event leaves no quorum when it happens during outer, which may be the zero event.
func (e event) breaksQuorum(outer event) bool {
	disablesSecondMember := e.disablesMember() && outer.disablesMember() && e.target != outer.target
	return e.kind == outage || disablesSecondMember
}
