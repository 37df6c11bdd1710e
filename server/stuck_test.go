package server

import (
	"net/http"
	"net/http/httptest"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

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
		if _, err := pb.NewMaintenanceClient(e.dial(t)).Alarm(testContext(t), &pb.AlarmRequest{}); (err == nil) != serves {
			t.Errorf("%v: the alarm list, which `endpoint health` requests, ends with %v", obstacle, err)
		}
	}
}
