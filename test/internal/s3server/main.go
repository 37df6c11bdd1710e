// Command s3server serves a directory with versitygw's S3 API, for the package test/internal/s3test. It is a module of its own because
// versitygw has many dependencies, and it leaves out the backends of versitygw's own command, which take long to compile.
//
//	s3server ADDRESS DIRECTORY REGION ACCESS_KEY SECRET_KEY
//
// It prints "ready" when it listens, and exits when its standard input is closed.
package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"
)

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: s3server ADDRESS DIRECTORY REGION ACCESS_KEY SECRET_KEY")
	}
	address, dir, region := os.Args[1], os.Args[2], os.Args[3]
	root := middlewares.RootUserConfig{Access: os.Args[4], Secret: os.Args[5]}

	options := posix.PosixOpts{Concurrency: 256, DefaultEtag: `"written-by-the-test"`}
	options.SetNewDirPerm(0o700)
	backend, err := posix.New(dir, meta.XattrMeta{}, options)
	if err != nil {
		log.Fatal(err)
	}
	users := auth.NewIAMServiceSingle(auth.Account{Access: root.Access, Secret: root.Secret, Role: auth.RoleAdmin})
	server, err := s3api.New(backend, root, region, users, nil, nil, nil, nil,
		s3api.WithQuiet(), s3api.WithKeepAlive(), s3api.WithMpMaxParts(10000), s3api.WithConcurrencyLimiter(1000, 1000),
		s3api.WithOnListen(func() { fmt.Println("ready") }))
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(server.ServeMultiPort([]string{address})) }()
	_, _ = io.Copy(io.Discard, os.Stdin)
}
