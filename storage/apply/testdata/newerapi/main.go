// This program fails if a hand-written codec loses PutRequest.Added. TestPutKeepsAFieldOfANewerAPI adds that field and runs the program.
package main

import (
	"log"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/apply"
)

func main() {
	put := &pb.PutRequest{Key: []byte("k"), Added: 7}
	encoded, err := apply.EncodePut(put, nil)
	if err != nil {
		log.Fatal(err)
	}
	var request pb.InternalRaftRequest
	if err := proto.Unmarshal(encoded, &request); err != nil || !proto.Equal(request.Put, put) {
		log.Fatalf("EncodePut turned {%v} into {%v}, error: %v", put, request.Put, err)
	}

	if encoded, err = proto.Marshal(put); err != nil {
		log.Fatal(err)
	}
	if decoded := new(pb.PutRequest); apply.DecodePut(encoded, decoded) && !proto.Equal(decoded, put) {
		log.Fatalf("DecodePut turned {%v} into {%v}", put, decoded)
	}
}
