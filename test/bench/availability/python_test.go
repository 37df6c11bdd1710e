package availability

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// debianPython finds the package python3-etcd3, which another interpreter in PATH may not.
const debianPython = "/usr/bin/python3"

// pythonClient passes requests to testdata/client.py.
type pythonClient struct {
	ready chan bool // receives true when the client holds its leases, and is closed when the process exits

	mu        sync.Mutex
	input     *json.Encoder
	responses []chan pythonReport // by request ID
}

type pythonReport struct {
	Kind, Error string
	ID          int
	Member      uint64
	Revision    int64
}

// pythonStreams receives what happens to the watch and the leases of a Python client.
type pythonStreams struct {
	event                 func(revision int64)
	watchEnded, leaseLost func()
}

const pythonExited = "the Python client has exited; it needs the package python3-etcd3"

// connectPython makes a Python client send the load's requests.
func (l *load) connectPython(s *system, endpoint string, origin *testbed.Member) {
	l.history.watches = []watch{{origin: origin.Name}}
	p := s.startPython(endpoint, l.prefix, l.deadline, pythonStreams{
		event:      func(revision int64) { l.recordEvent(0, revision) },
		watchEnded: l.recordWatchEnd,
		leaseLost:  func() { l.recordLeaseLoss(0) },
	})
	l.call = p.call
	if !<-p.ready {
		l.t.Fatal(pythonExited)
	}
}

// startPython starts a Python client with leases and a watch on a prefix. In a secure system, it is a certificate user.
func (s *system) startPython(endpoint, prefix string, deadline time.Duration, streams pythonStreams) *pythonClient {
	address, err := url.Parse(endpoint)
	testkit.Must(s.t, err)
	client := map[string]any{"host": address.Hostname(), "port": address.Port(), "timeout": deadline.Seconds()}
	parameters := map[string]string{"--cacert": "ca_cert", "--cert": "cert_cert", "--key": "cert_key"}
	for _, flag := range s.ctlFlags {
		name, file, _ := strings.Cut(flag, "=")
		client[parameters[name]] = file
	}
	settings, err := json.Marshal(map[string]any{
		"client": client, "prefix": prefix, "leases": leasesPerMember, "ttl": leaseTTL.Seconds(), "reopenDelay": reopenDelay.Seconds(),
	})
	testkit.Must(s.t, err)

	cmd := exec.CommandContext(s.t.Context(), debianPython, "testdata/client.py", string(settings))
	cmd.Env, cmd.Stderr = []string{}, os.Stderr // gRPC would use a proxy from the environment
	input, err := cmd.StdinPipe()
	testkit.Must(s.t, err)
	output, err := cmd.StdoutPipe()
	testkit.Must(s.t, err)
	testkit.Must(s.t, cmd.Start())

	p := &pythonClient{ready: make(chan bool, 1), input: json.NewEncoder(input)}
	s.background.Go(func() {
		defer cmd.Wait()
		defer close(p.ready)
		p.receive(json.NewDecoder(output), streams)
	})
	return p
}

// receive handles the reports of the process until it exits.
func (p *pythonClient) receive(output *json.Decoder, streams pythonStreams) {
	for {
		var report pythonReport
		if output.Decode(&report) != nil {
			return
		}
		switch report.Kind {
		case "ready":
			p.ready <- true
		case "response":
			p.mu.Lock()
			p.responses[report.ID] <- report
			p.mu.Unlock()
		case "event":
			streams.event(report.Revision)
		case "watch ended":
			streams.watchEnded()
		case "lease lost":
			streams.leaseLost()
		}
	}
}

func (p *pythonClient) call(ctx context.Context, op operation) (member uint64, revision int64, err error) {
	response := make(chan pythonReport, 1)
	p.mu.Lock()
	err = p.input.Encode(map[string]any{"id": len(p.responses), "key": op.key, "size": op.size, "serializable": op.serializable})
	p.responses = append(p.responses, response)
	p.mu.Unlock()
	if err != nil {
		return 0, 0, err
	}
	select {
	case r := <-response:
		if r.Error != "" {
			err = errors.New(r.Error)
		}
		return r.Member, r.Revision, err
	case <-ctx.Done():
		return 0, 0, ctx.Err()
	}
}
