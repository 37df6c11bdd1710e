package connection

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/internal/judge"
)

// probeTimeout bounds the look at the endpoints after a request got no answer: enough for a distant machine, little
// beside the timeout that has just passed.
const probeTimeout = time.Second

// reach explains why no endpoint answered. The client library reports one connection error at most, whichever came
// last, and none while it tries again. So reach knocks at every endpoint and says what each did.
type reach struct {
	endpoints []string
	tls       security
	waited    time.Duration
	limit     string // the flag that set waited
	login     bool   // the request was a password login

	condition func(ctx context.Context, endpoint string) (_ judge.Condition, reason string) // nil to knock only
}

// explain returns one line for each endpoint that does not answer, in their order, and one for all that do.
func (r reach) explain() []string {
	lines := make([]string, len(r.endpoints))
	conditions := make([]judge.Condition, len(r.endpoints))
	var probes sync.WaitGroup
	for i, ep := range r.endpoints {
		probes.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
			defer cancel()
			err := r.probe(ctx, ep)
			var reason string
			if err == nil && r.condition != nil {
				conditions[i], reason = r.condition(ctx, ep)
			}
			if lines[i] = r.line(ep, err, conditions[i]); reason != "" {
				lines[i] = fmt.Sprintf("%s does not serve requests, and says: %q", ep, reason)
			}
		})
	}
	probes.Wait()
	lines = append(lines, r.summary(conditions), r.localClusterHint(conditions))
	return slices.DeleteFunc(lines, func(l string) bool { return l == "" })
}

// localClusterHint is for a user of `quorumkv cluster` who has only the default endpoint, whose member may be the one that they have killed.
func (r reach) localClusterHint(conditions []judge.Condition) string {
	const envFile = "cluster.quorumkv/env"
	if _, err := os.Stat(envFile); err != nil || !slices.Equal(r.endpoints, []string{"127.0.0.1:2379"}) || conditions[0] == judge.Serving {
		return ""
	}
	return "To use all members of the local cluster, run `. " + envFile + "`"
}

// networkAddress translates an endpoint, which may be a URL, for package net.
func networkAddress(endpoint string) (network, address string) {
	for _, scheme := range []string{"unix:", "unixs:"} {
		if path, ok := strings.CutPrefix(endpoint, scheme); ok {
			return "unix", strings.TrimPrefix(path, "//")
		}
	}
	if u, err := url.Parse(endpoint); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
		endpoint = u.Host
	}
	return "tcp", endpoint
}

// line says what is wrong with an endpoint: err came of its probe. It is empty for one that answers.
func (r reach) line(endpoint string, err error, c judge.Condition) string {
	var dns *net.DNSError
	var address *net.AddrError
	var handshake *handshakeError
	var plain *plainError
	switch {
	case c == judge.Serving:
		return ""
	case c == judge.Rebuilding:
		return endpoint + " is rebuilding its data, and serves no clients until it has finished. Another endpoint may work"
	case c == judge.Leaderless:
		return endpoint + " responds, but has no leader: it is partitioned from the other members, or quorum is lost. See `quorumctl " +
			"endpoint status --cluster -w table`"
	case c == judge.CatchingUp:
		return endpoint + " has started and is still catching up, so it serves no clients yet. Use another endpoint, or try again later"
	case err == nil && r.login:
		return fmt.Sprintf("%s accepts connections, but the login timed out after %v (%s). A password login needs a quorum. The HTTP "+
			"endpoint /health needs no login, and shows whether the member has a leader", endpoint, r.waited, r.limit)
	case err == nil:
		return fmt.Sprintf("%s accepts connections but timed out: no response within %v (%s). The member is hung, or the cluster has "+
			"no leader. See `quorumctl endpoint status --cluster -w table`", endpoint, r.waited, r.limit)
	case errors.As(err, &handshake):
		return r.tlsLine(endpoint, handshake)
	case errors.As(err, &plain):
		return plainLine(endpoint, plain)
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, syscall.ENOENT):
		return endpoint + " refused the connection: no server is listening there. Check that the server is running and that " +
			"--endpoints is correct"
	case errors.As(err, &dns):
		return fmt.Sprintf("%s: no address found for host %q. Check --endpoints", endpoint, dns.Name)
	case errors.As(err, &address):
		return fmt.Sprintf("%s is not a valid endpoint (%s). Use host:port, http://host:port or https://host:port",
			endpoint, address.Err)
	case errors.Is(err, context.DeadlineExceeded), isTimeout(err):
		return endpoint + " timed out: no connection within " + probeTimeout.String() +
			". Check that the machine is up and that no firewall blocks the port"
	default:
		return fmt.Sprintf("%s cannot be reached: %v", endpoint, err)
	}
}

func isTimeout(err error) bool {
	var t net.Error
	return errors.As(err, &t) && t.Timeout()
}
