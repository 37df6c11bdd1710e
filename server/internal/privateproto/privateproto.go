// Package privateproto keeps the descriptors of the lock and election APIs out of protobuf's global registries. etcd's server registers
// the same names there, and a second registration would panic in every program that links both servers.
package privateproto

import (
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Registry is the file and type registry for generated code. It resolves imports in the global registry, and registers nothing.
type Registry struct{}

// FindFileByPath looks up an imported file.
func (Registry) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	return protoregistry.GlobalFiles.FindFileByPath(path)
}

// FindDescriptorByName looks up an imported declaration.
func (Registry) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	return protoregistry.GlobalFiles.FindDescriptorByName(name)
}

// RegisterFile does nothing.
func (Registry) RegisterFile(protoreflect.FileDescriptor) error { return nil }

// RegisterMessage does nothing.
func (Registry) RegisterMessage(protoreflect.MessageType) error { return nil }

// RegisterEnum does nothing.
func (Registry) RegisterEnum(protoreflect.EnumType) error { return nil }

// RegisterExtension does nothing.
func (Registry) RegisterExtension(protoreflect.ExtensionType) error { return nil }
