package survival

import (
	"regexp"
	"strconv"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

var watchRequestsSeries = regexp.MustCompile(`(?m)^grpc_server_msg_received_total\{grpc_method="Watch",grpc_service="etcdserverpb\.Watch".*\} (\S+)$`)

// orderedRequests is like requests, but keeps progress requests from racing with the writes around them. It needs a healthy cluster.
//
// clientv3 3.4 resumes at the revision of a progress notification, and so repeats the events of that revision. The two systems therefore
// deliver the same events only if they have notified at the same revision.
func (tr *trial) orderedRequests(names ...string) {
	for _, name := range names {
		if name == "progress" {
			tr.requestProgressAndWait()
		} else {
			tr.request(name)
		}
	}
}

// requestProgressAndWait waits for the requests to arrive. It cannot wait for the responses, because etcd does not answer every request.
func (tr *trial) requestProgressAndWait() {
	tr.catchUp()
	want := tr.watchRequests()
	for _, a := range tr.Actors {
		if a.has("request-progress") {
			want++
		}
	}
	tr.request("progress")
	testkit.Eventually(tr.t, "the members have received all progress requests", func() bool { return tr.watchRequests() >= want })
}

// watchRequests returns how many messages all members have received on watch streams.
func (tr *trial) watchRequests() (total int) {
	for _, m := range tr.bed.Members {
		metrics, err := m.Get("/metrics")
		testkit.Must(tr.t, err)
		if match := watchRequestsSeries.FindStringSubmatch(metrics); match != nil {
			count, err := strconv.Atoi(match[1])
			testkit.Must(tr.t, err)
			total += count
		}
	}
	return total
}
