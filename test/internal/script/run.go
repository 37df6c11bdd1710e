package script

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Session runs script blocks one after another against a cluster.
type Session struct {
	nodes     []Node // nodes[0] is the one under test
	clusterID uint64
	base      int64 // what +0 stands for
	term      uint64
	clients   Clients
}

// requestTimeout is longer than any server's own, so that the server's error is seen.
const requestTimeout = 15 * time.Second

// NewSession empties the store and makes its revision the base of all others.
func NewSession(nodes []Node, clusterID uint64) (*Session, error) {
	s := &Session{nodes: nodes, clusterID: clusterID}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	response, err := nodes[0].KV.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	if err != nil {
		return nil, fmt.Errorf("empty the store: %w", err)
	}
	s.base = response.Header.Revision
	return s, nil
}

// Run executes a block and returns what it printed. An error is the script's own fault, never the server's.
func (s *Session) Run(block string) (string, error) {
	var out strings.Builder
	p := &parser{lines: strings.Split(block, "\n"), base: s.base}
	for {
		st, ok, err := p.statement()
		if err != nil {
			return "", err
		}
		if !ok {
			return out.String(), nil
		}
		if st.repeat == 0 {
			fmt.Fprintf(&out, "%s: %s", st.text, s.call(st, st.request))
			continue
		}
		var last string
		for i := range st.repeat {
			request, err := p.request(strings.ReplaceAll(st.line, "#", strconv.Itoa(i)))
			if err != nil {
				return "", err
			}
			last = s.call(st, request)
			if strings.HasPrefix(last, "error") {
				break
			}
		}
		fmt.Fprintf(&out, "%s: last %s", st.text, last)
	}
}

// call sends one request of a statement and formats the answer.
func (s *Session) call(st statement, request any) string {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	to := s.nodes[st.node%len(s.nodes)]
	response, err := s.clients.Send(ctx, to, st.client, request)
	if err != nil {
		return formatError(err)
	}
	if _, told := request.(*pb.AuthenticateResponse); told {
		return "\n"
	}
	return s.header(to, response.GetHeader()) + s.format(response, "  ")
}

// header checks what must be the same in every answer and prints the revision.
func (s *Session) header(from Node, h *pb.ResponseHeader) string {
	switch {
	case h == nil:
		return "no header!\n"
	case h.ClusterId != s.clusterID:
		return fmt.Sprintf("header has cluster id %x, want %x!\n", h.ClusterId, s.clusterID)
	case h.MemberId != from.MemberID:
		return fmt.Sprintf("header has member id %x, want %x!\n", h.MemberId, from.MemberID)
	case h.RaftTerm < max(s.term, 1):
		return fmt.Sprintf("header has raft term %d after %d!\n", h.RaftTerm, s.term)
	}
	s.term = h.RaftTerm
	return "rev=" + s.relative(h.Revision)
}
