#!/bin/sh
# Makes a file that protoc-gen-go has just generated use privateproto.Registry, for which the generator has no option.
set -e
awk '
/^import \($/ { print; print "privateproto \"github.com/quorumkv/quorumkv/server/internal/privateproto\""; next }
/protoimpl\.TypeBuilder\{$/ { print; print "TypeRegistry: privateproto.Registry{},"; next }
/protoimpl\.DescBuilder\{$/ { print; print "FileRegistry: privateproto.Registry{},"; next }
{ print }
' "$1" | gofmt >"$1.new"
mv "$1.new" "$1"
