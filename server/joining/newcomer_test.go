package joining

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A newcomer that has to wait asks for two minutes, and logs each reason once.
func TestPatience(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer func(elapsed time.Duration) error
		took   time.Duration
		logged int
		says   string // of the error; "": there is none
	}{
		{"welcome at once", func(time.Duration) error { return nil }, 0, 0, ""},
		{"added after a minute", func(elapsed time.Duration) error {
			if elapsed < time.Minute {
				return errors.New("no such member yet")
			}
			return nil
		}, time.Minute, 1, ""},
		{"never added", func(time.Duration) error { return errors.New("no such member yet") }, 2 * time.Minute, 1,
			"not a member after 2m0s: no such member yet"},
		{"refused later", func(elapsed time.Duration) error {
			if elapsed < 10*time.Second {
				return errors.New("no leader")
			}
			return &Refused{"another directory"}
		}, 10 * time.Second, 1, "another directory"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				n := &Newcomer{Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}
				begin := time.Now()
				err := n.insist(t.Context(), func(context.Context) error { return c.answer(time.Since(begin)) })
				if took := time.Since(begin); took < c.took || took > c.took+pause {
					t.Errorf("it took %v, want %v", took, c.took)
				}
				if (err == nil) != (c.says == "") || err != nil && err.Error() != c.says {
					t.Errorf("%v, want %q", err, c.says)
				}
				if lines := strings.Count(log.String(), "\n"); lines != c.logged {
					t.Errorf("%d lines, want %d:\n%s", lines, c.logged, &log)
				}
			})
		})
	}
}

// memberList is a member that knows only itself.
type memberList struct{ pb.UnimplementedClusterServer }

func (memberList) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: []*pb.Member{{PeerURLs: []string{"http://a:2380"}}}}, nil
}

// An address where somebody listens and never answers does not hold up a newcomer that has another one.
func TestSilentAddress(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	silent, known := listen(), listen()
	member := grpc.NewServer()
	pb.RegisterClusterServer(member, memberList{})
	go member.Serve(known)
	defer member.Stop()

	ctx, cancel := context.WithTimeout(t.Context(), answerTime)
	defer cancel()
	n := &Newcomer{Addresses: []string{"http://" + silent.Addr().String(), "http://" + known.Addr().String()}}
	if got := n.members(ctx); len(got) != 1 || got[0].url != "http://a:2380" || ctx.Err() != nil {
		t.Errorf("%v, %v", got, ctx.Err())
	}
}

// wantsName answers clients as a member does that wants to know who they are.
type wantsName struct{ pb.UnimplementedClusterServer }

func (wantsName) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return nil, rpctypes.ErrGRPCUserEmpty
}

func TestAddressThatWantsAName(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	member := grpc.NewServer()
	pb.RegisterClusterServer(member, wantsName{})
	go member.Serve(l)
	defer member.Stop()
	n := &Newcomer{}
	if _, err := n.list(t.Context(), "http://"+l.Addr().String()); err == nil || !strings.Contains(err.Error(), "peer URL") {
		t.Errorf("%v", err)
	}
}

func TestText(t *testing.T) {
	for want, err := range map[string]error{
		"dial tcp 127.0.0.1:1: connect: connection refused": status.Error(codes.Unavailable,
			`connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused"`),
		"no response":       context.DeadlineExceeded,
		"this is no member": status.Error(codes.Unavailable, "this is no member"),
		"plain":             errors.New("plain"),
	} {
		if got := text(err); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
