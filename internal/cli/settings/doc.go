// Package settings builds a server.Config from flags, environment variables and a configuration file. The quorumkv command and
// package server/configfile share it.
//
// settings.go lists every setting once; its name is a flag, two environment variables and a key of the configuration
// file. Each setting is taken from the strongest source that has it:
//
//	flag  >  QUORUMKV_*  >  ETCD_*  >  --config-file  >  QUORUMKV_DEFAULT_*  >  built-in default
//
// In etcd's place, a flag or environment variable that etcd would ignore beside its file is refused instead (etcdfile.go).
//
// foreign.go lists the settings of etcd that we lack. They are known, so that no setting is ignored silently: a value that
// asks for what happens anyway is accepted, any other is an error that says what to do, or a warning where nobody can
// rely on it. Environment variables of unknown names are left alone; unknown flags are errors, and so are unknown file keys,
// except under the name etcd.
package settings
