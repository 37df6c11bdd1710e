package states

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// outcomes has outcomes by the name of their call.
type outcomes map[string]outcome

// state is what etcd 3.7 does in a state, and where QuorumKV differs.
type state struct {
	name string
	// etcd has the exceptions from usually.
	usually outcome
	etcd    outcomes
	differs []difference
	// A call with a password has the outcome of its login, unless that is served.
	etcdLogin, ownLogin outcome
}

// difference is a deliberate one.
type difference struct {
	calls    []string
	outcome  outcome
	sentence string // of docs/compatibility.md
}

func (s state) expected(c call, ofEtcd, hasPasswords bool) outcome {
	login := s.etcdLogin
	if !ofEtcd {
		login = s.ownLogin
	}
	if hasPasswords && !c.isProbe() && login != served {
		return login
	}
	for _, d := range s.differs {
		if !ofEtcd && slices.Contains(d.calls, c.name) {
			return d.outcome
		}
	}
	return cmp.Or(s.etcd[c.name], s.usually)
}

// beforeCatchUp has the differences of every member that has not caught up.
var beforeCatchUp = []difference{
	{[]string{"probe /livez"}, served, "The liveness probes `/livez` and `/health?serializable=true` pass"},
	{[]string{"probe /health", "probe /readyz", "probe metrics port /readyz"}, fails, "the other probes fail at once"},
}

var (
	serving = state{name: "serving", usually: served, etcdLogin: served, ownLogin: served}

	receivingSnapshot = state{
		name: "new member that receives a snapshot", usually: waits, etcdLogin: waits, ownLogin: waits,
		etcd:    outcomes{"probe metrics port /livez": served},
		differs: beforeCatchUp,
	}

	learner = state{
		name: "learner", usually: fails, etcdLogin: fails, ownLogin: served,
		etcd: outcomes{
			"serializable get": served, "gateway serializable get": served, "status": served,
			"probe /health": served, "probe /livez": served, "probe metrics port /livez": served,
		},
		differs: []difference{{[]string{
			"put", "get", "watch", "watch with leader", "lease grant", "keep-alive", "lock", "member list", "gateway put", "gateway watch",
			"probe grpc.health.v1", "probe /readyz", "probe metrics port /readyz",
		}, served, "A learner serves every call"}},
	}

	removed = state{name: "removed", usually: fails, etcdLogin: fails, ownLogin: fails}

	// Only QuorumKV has this state, before stopping.
	awaitingSlowCall = state{name: "stop that waits for a slow call", usually: served, ownLogin: served}

	stopping = state{
		name: "stopping", usually: fails, etcdLogin: fails, ownLogin: fails,
		etcd:    outcomes{"probe metrics port /livez": served, "probe metrics port /readyz": served},
		differs: []difference{{[]string{"probe metrics port /readyz"}, fails, "`/readyz` and `/health` fail on the metrics port"}},
	}

	restartedAlone = state{
		name: "first member in a restart of all", usually: waits, etcdLogin: waits, ownLogin: waits,
		etcd: outcomes{"probe metrics port /livez": served},
		differs: append([]difference{
			{[]string{"status", "member list"}, served, "Status, serializable `MemberList`"},
			{[]string{"probe grpc.health.v1", "watch with leader"}, fails, "fail without a leader instead of waiting"},
		}, beforeCatchUp...),
	}

	cutOff = state{
		name: "cut off while it runs", usually: waits, etcdLogin: waits, ownLogin: waits,
		etcd: outcomes{
			"serializable get": served, "gateway serializable get": served, "watch": served, "gateway watch": served,
			"member list": served, "status": served, "watch with leader": fails,
			"probe /health": fails, "probe grpc.health.v1": served, "probe /livez": served, "probe metrics port /livez": served,
		},
		differs: []difference{{[]string{"probe grpc.health.v1"}, fails, "The gRPC health service reports NOT_SERVING without a leader"}},
	}
)

func TestDifferencesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/compatibility.md")
	testkit.Must(t, err)
	text := strings.Join(strings.Fields(string(page)), " ")
	for _, s := range []state{serving, receivingSnapshot, learner, removed, stopping, restartedAlone, cutOff} {
		for _, d := range s.differs {
			if !strings.Contains(text, d.sentence) {
				t.Errorf("%s: docs/compatibility.md does not say %q", s.name, d.sentence)
			}
		}
	}
}
