package local

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// Condition is what the nodes respond at their client URLs, whichever process has started them.
type Condition struct {
	Availability        judge.Availability
	Responding, Serving []*Node
	// Leader is nil if no serving node has said that it leads. With authentication, the nodes may keep their status secret.
	Leader *Node
	Secret bool
}

// Responding returns the given nodes that respond at their client URLs within timeout. It uses HTTP, which needs neither a login nor a
// quorum.
func (c *Cluster) Responding(ctx context.Context, timeout time.Duration, nodes ...*Node) (responding []*Node) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	responded := make([]bool, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { responded[i] = n.responds(ctx) })
	}
	asking.Wait()
	for i, n := range nodes {
		if responded[i] {
			responding = append(responding, n)
		}
	}
	return responding
}

func (n *Node) responds(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, n.ClientURL()+"/livez", nil)
	if err != nil {
		return false
	}
	response, err := n.cluster.httpClient().Do(request)
	if err != nil {
		return false
	}
	response.Body.Close()
	return true
}

// Await asks the nodes that are not paused until their condition is as wanted, or has lasted for about limit. It returns the last condition.
func (c *Cluster) Await(ctx context.Context, limit time.Duration, wanted func(Condition) bool) Condition {
	end := time.Now().Add(limit)
	for timeout := 250 * time.Millisecond; ; timeout = min(2*timeout, 2*time.Second) { // longer for a busy machine
		next := time.After(timeout / 2)
		if condition := c.ask(ctx, timeout); wanted(condition) || time.Now().After(end) || ctx.Err() != nil {
			return condition
		}
		<-next
	}
}

func (c *Cluster) ask(ctx context.Context, timeout time.Duration) Condition {
	all := c.Nodes()
	nodes := c.Responding(ctx, 5*time.Second, slices.DeleteFunc(slices.Clone(all), (*Node).Paused)...)
	result := survey.Surveyor{Timeout: timeout, Dial: c.dial}.Judge(ctx, clientURLs(nodes), survey.Questions{Status: true, Read: true})
	condition := Condition{Availability: result.Availability(len(all)), Responding: nodes}
	for _, w := range result.Serving() {
		n := nodes[slices.Index(clientURLs(nodes), w.Endpoint)]
		if condition.Serving = append(condition.Serving, n); w.Member() != 0 && w.Status.GetLeader() == w.Member() {
			condition.Leader = n
		}
		condition.Secret = condition.Secret || !w.Responded()
	}
	return condition
}

func clientURLs(nodes []*Node) (urls []string) {
	for _, n := range nodes {
		urls = append(urls, n.ClientURL())
	}
	return urls
}

func (c *Cluster) dial(ctx context.Context, endpoint string, _ bool, options ...grpc.DialOption) (*clientv3.Client, error) {
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, TLS: c.ClientTLS(), Logger: zap.NewNop(), DialOptions: append(options, apiext.InspectionOptions()...),
	})
	if err == nil {
		context.AfterFunc(ctx, func() { client.Close() })
	}
	return client, err
}
