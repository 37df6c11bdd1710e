package fakenode

import (
	"context"
	"net"
	"net/url"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// acceptPeers lets the other fake nodes find out that this one runs.
func acceptPeers(cfg config) error {
	peers, err := url.Parse(cfg["listen-peer-urls"])
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", peers.Host)
	if err != nil {
		return err
	}
	go func() { // until the process ends
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()
	return nil
}

type kv struct {
	pb.UnimplementedKVServer
	members members
}

// Range finds no key, and needs a majority of running nodes.
func (k kv) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	members, running := k.members.list(), 0
	for _, peerURL := range members {
		peer, err := url.Parse(peerURL)
		if err != nil {
			return nil, err
		}
		if conn, err := net.Dial("tcp", peer.Host); err == nil {
			running++
			conn.Close()
		}
	}
	if running <= len(members)/2 {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	return &pb.RangeResponse{Header: &pb.ResponseHeader{}}, nil
}
