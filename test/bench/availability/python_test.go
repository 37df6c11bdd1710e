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

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// debianPython finds the package python3-etcd3, which another interpreter in PATH may not.
const debianPython = "/usr/bin/python3"

// pythonClient passes a load's requests to testdata/client.py.
type pythonClient struct {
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

// connectPython starts a Python client with a watch and leases. With SECURE=1, it is a certificate user.
func (l *load) connectPython(s *system, endpoint string, origin *testbed.Member) {
	address, err := url.Parse(endpoint)
	testkit.Must(l.t, err)
	client := map[string]any{"host": address.Hostname(), "port": address.Port(), "timeout": l.deadline.Seconds()}
	parameters := map[string]string{"--cacert": "ca_cert", "--cert": "cert_cert", "--key": "cert_key"}
	for _, flag := range s.ctlFlags {
		name, file, _ := strings.Cut(flag, "=")
		client[parameters[name]] = file
	}
	settings, err := json.Marshal(map[string]any{
		"client": client, "prefix": l.prefix, "leases": leasesPerMember, "ttl": leaseTTL.Seconds(), "reopenDelay": reopenDelay.Seconds(),
	})
	testkit.Must(l.t, err)

	cmd := exec.CommandContext(l.t.Context(), debianPython, "testdata/client.py", string(settings))
	cmd.Env, cmd.Stderr = []string{}, os.Stderr // gRPC would use a proxy from the environment
	input, err := cmd.StdinPipe()
	testkit.Must(l.t, err)
	output, err := cmd.StdoutPipe()
	testkit.Must(l.t, err)
	testkit.Must(l.t, cmd.Start())

	p, ready := &pythonClient{input: json.NewEncoder(input)}, make(chan bool, 1)
	l.call, l.history.watches = p.call, []watch{{origin: origin.Name}}
	s.background.Go(func() {
		defer cmd.Wait()
		defer close(ready)
		p.receive(json.NewDecoder(output), l, ready)
	})
	if !<-ready {
		l.t.Fatal("the Python client has exited; it needs the package python3-etcd3")
	}
}

// receive handles the reports of the process until it exits.
func (p *pythonClient) receive(output *json.Decoder, l *load, ready chan<- bool) {
	for {
		var report pythonReport
		if output.Decode(&report) != nil {
			return
		}
		switch report.Kind {
		case "ready":
			ready <- true
		case "response":
			p.mu.Lock()
			p.responses[report.ID] <- report
			p.mu.Unlock()
		case "event":
			l.recordEvent(0, report.Revision)
		case "watch ended":
			l.recordWatchEnd()
		case "lease lost":
			l.recordLeaseLoss(0)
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
