package server

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// A leader that cannot commit still confirms reads, so a read alone does not show the fault.
func TestChecksFailWhileWritesAreStuck(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, pageConfig())
	for _, obstacle := range []peerpb.Obstacle{peerpb.Obstacle_NOT_COMMITTING, peerpb.Obstacle_NONE} {
		n.change(func(s *raftnode.Status) { s.Obstacle = obstacle })
		serves := !obstacle.Stuck()
		for path, want := range map[string]bool{
			"/readyz": serves, "/health": serves, "/livez": true, "/health?serializable=true": true, "/readyz?exclude=linearizable_read": true,
		} {
			w := httptest.NewRecorder()
			e.api.observation().mux().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
			if (w.Code == http.StatusOK) != want {
				t.Errorf("%v: %s returns %d %s", obstacle, path, w.Code, w.Body)
			}
		}
	}
}

// `endpoint health` requests the alarm list. No earlier write has met the fault, so the member does not know of it.
func TestAlarmListFailsIfNothingCommits(t *testing.T) {
	n := &timingOutNode{soloNode: newSoloNode(t)}
	maintenance := pb.NewMaintenanceClient(serve(t, n, testConfig()).dial(t))
	if _, err := maintenance.Alarm(testContext(t), &pb.AlarmRequest{}); !errors.Is(rpctypes.Error(err), rpctypes.ErrTimeout) {
		t.Errorf("the alarm list ends with %v", err)
	}

	raise := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}
	_, err := n.soloNode.Propose(testContext(t), &pb.InternalRaftRequest{Alarm: raise})
	testkit.Must(t, err)
	if list, err := maintenance.Alarm(testContext(t), &pb.AlarmRequest{}); len(list.GetAlarms()) != 1 {
		t.Errorf("on a full disk, the alarm list is %v, %v", list, err)
	}
}
