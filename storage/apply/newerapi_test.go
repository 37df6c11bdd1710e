package apply

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/cmd/protoc-gen-go/internal_gengo"
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

const apiModule = "go.etcd.io/etcd/api/v3"

// A program that embeds a member can choose a newer version of etcd's API. A field that this version adds is not an unknown field to the
// protobuf library, so the test builds testdata/newerapi against a copy of the API in which PutRequest has one more field.
func TestPutKeepsAFieldOfANewerAPI(t *testing.T) {
	testkit.SkipIfShort(t, "compiles a changed copy of etcd's API")
	dir := t.TempDir()
	api, modfile := filepath.Join(dir, "api"), filepath.Join(dir, "go.mod")
	testkit.Must(t, os.CopyFS(api, os.DirFS(runGo(t, "list", "-m", "-f", "{{.Dir}}", apiModule))))
	testkit.Must(t, os.WriteFile(filepath.Join(api, "etcdserverpb", "rpc.pb.go"), generateNewerRPC(t), 0o600))
	for _, name := range []string{"go.mod", "go.sum"} {
		content, err := os.ReadFile(filepath.Join("..", "..", name))
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	runGo(t, "mod", "edit", "-replace", apiModule+"="+api, modfile)
	runGo(t, "run", "-trimpath", "-modfile", modfile, "./testdata/newerapi") // -trimpath lets the next run use the build cache
}

func runGo(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	c := exec.CommandContext(t.Context(), "go", args...)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", c, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// generateNewerRPC returns the Go code of etcd's rpc.proto, with the field "added" in PutRequest.
func generateNewerRPC(t *testing.T) []byte {
	put := (*pb.PutRequest)(nil).ProtoReflect().Descriptor()
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: []string{put.ParentFile().Path()}}
	seen := map[string]bool{}
	var add func(name string)
	add = func(name string) { // each file follows its imports
		if seen[name] {
			return
		}
		seen[name] = true
		registered, err := protoregistry.GlobalFiles.FindFileByPath(name)
		if err != nil { // etcd registers its own files without their directories
			registered, err = protoregistry.GlobalFiles.FindFileByPath(path.Base(name))
		}
		testkit.Must(t, err)
		file := protodesc.ToFileDescriptorProto(registered)
		file.Name = &name
		for _, imported := range file.Dependency {
			add(imported)
		}
		request.ProtoFile = append(request.ProtoFile, file)
	}
	add(put.ParentFile().Path())
	message := request.ProtoFile[len(request.ProtoFile)-1].MessageType[put.Index()]
	message.Field = append(message.Field, &descriptorpb.FieldDescriptorProto{
		Name: new("added"), Number: proto.Int32(99), Type: descriptorpb.FieldDescriptorProto_TYPE_INT64.Enum(),
	})
	plugin, err := protogen.Options{}.New(request)
	testkit.Must(t, err)
	code, err := internal_gengo.GenerateFile(plugin, plugin.FilesByPath[put.ParentFile().Path()]).Content()
	testkit.Must(t, err)
	return code
}
