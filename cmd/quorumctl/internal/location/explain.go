package location

import (
	"errors"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
)

// RefuseClearText is the error of a command without recipients whose destination is encrypted, as reason says.
func RefuseClearText(code int, reason string) *exit.Error {
	return exit.Errorf(code, "%s, and the new backup would be clear text, because no recipient is specified", reason).
		Hint("specify the public key with --recipient or --recipients-file").
		Hint("for backups in clear text, use a new destination")
}

// Explain returns the message for an error of a bucket, a key or the temporary directory, or the message that err already has. It returns
// nil for any other error. name is the backup that the command was working on.
func Explain(name string, err error, code int) *exit.Error {
	if explained, ok := errors.AsType[*exit.Error](err); ok {
		return explained
	}
	if s3, ok := errors.AsType[*objstore.Error](err); ok {
		f := exit.Errorf(code, "%w", s3) // without the errors that it has caused
		if s3.Hint != "" {
			f.Hint("%s", s3.Hint)
		}
		return f
	}
	named := exit.Errorf(code, "%s: %w", name, err)
	switch {
	case errors.Is(err, backup.ErrEncrypted):
		return RefuseClearText(code, err.Error())
	case errors.Is(err, objstore.ErrBadURL):
		return exit.Errorf(exit.BadArgs, "%w", err)
	case errors.Is(err, scratch.ErrUnusable):
		return exit.Errorf(code, "%w", err).Hint("set --temp-dir to a writable directory with room for a snapshot")
	case errors.Is(err, encryption.ErrNoIdentity):
		return named.Hint("specify the file with the secret key: --identity key.txt")
	case errors.Is(err, encryption.ErrWrongKey):
		return named.Hint("use the secret key of a --recipient that wrote the backup; `age-keygen -y FILE` prints the public key of a key file")
	case errors.Is(err, encryption.ErrCorrupt):
		return named.Hint("use another backup, or an earlier version of the object if the bucket keeps versions")
	}
	return nil
}
