package main

import (
	"bytes"
	"context"
	"fmt"
	"go/format"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

// generate compiles the source, and runs both plugins on it. Imported files are looked up below its root, and then in imports.
func (s source) generate(imports []string) (files []generatedFile, err error) {
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: append([]string{s.root}, imports...)}),
		SourceInfoMode: protocompile.SourceInfoStandard, // for the comments
	}
	compiled, err := compiler.Compile(context.Background(), s.name)
	if err != nil {
		return nil, err
	}
	request, err := proto.Marshal(&pluginpb.CodeGeneratorRequest{
		FileToGenerate: []string{s.name}, Parameter: new("paths=source_relative"), ProtoFile: appendWithImports(nil, compiled[0]),
	})
	if err != nil {
		return nil, err
	}
	for _, plugin := range []string{"protoc-gen-go", "protoc-gen-go-grpc"} {
		response, err := runPlugin(plugin, request)
		if err != nil {
			return nil, err
		}
		for _, f := range response.File {
			content := []byte(f.GetContent())
			if s.private && plugin == "protoc-gen-go" {
				if content, err = usePrivateRegistry(f.GetContent()); err != nil {
					return nil, err
				}
			}
			files = append(files, generatedFile{filepath.Join(s.root, f.GetName()), content})
		}
	}
	return files, nil
}

// appendWithImports appends a file after all that it imports, which is the order that plugins need.
func appendWithImports(list []*descriptorpb.FileDescriptorProto, file protoreflect.FileDescriptor) []*descriptorpb.FileDescriptorProto {
	if slices.ContainsFunc(list, func(f *descriptorpb.FileDescriptorProto) bool { return f.GetName() == file.Path() }) {
		return list
	}
	for i := range file.Imports().Len() {
		list = appendWithImports(list, file.Imports().Get(i))
	}
	return append(list, protodesc.ToFileDescriptorProto(file))
}

func runPlugin(name string, request []byte) (*pluginpb.CodeGeneratorResponse, error) {
	out, err := goCommand(request, "-C", "test/tools", "tool", name)
	if err != nil {
		return nil, err
	}
	response := new(pluginpb.CodeGeneratorResponse)
	if err := proto.Unmarshal(out, response); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if response.Error != nil {
		return nil, fmt.Errorf("%s: %s", name, response.GetError())
	}
	return response, nil
}

// usePrivateRegistry makes the output of protoc-gen-go register itself in privateproto.Registry, for which the plugin has no option.
func usePrivateRegistry(code string) ([]byte, error) {
	for after, line := range map[string]string{
		"import (\n":               `privateproto "github.com/quorumkv/quorumkv/server/internal/privateproto"`,
		"protoimpl.TypeBuilder{\n": "TypeRegistry: privateproto.Registry{},",
		"protoimpl.DescBuilder{\n": "FileRegistry: privateproto.Registry{},",
	} {
		if strings.Count(code, after) != 1 {
			return nil, fmt.Errorf("the generated code does not contain %q exactly once", after)
		}
		code = strings.Replace(code, after, after+line+"\n", 1)
	}
	return format.Source([]byte(code))
}

func goCommand(input []byte, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return out, nil
}
