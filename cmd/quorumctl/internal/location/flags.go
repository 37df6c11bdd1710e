// Package location gives the snapshot and backup commands access to buckets and to encrypted backups: their shared flags, and the
// messages for what goes wrong there.
package location

import (
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// BucketHelp is the paragraph about buckets in the help of a command.
const BucketHelp = `For s3://bucket/key, the credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, from a web identity, or
from the AWS profile. AWS_REGION and AWS_ENDPOINT_URL say where the bucket is.`

// Flags are the flags of a command that reads or writes backups. Each can be set with an environment variable, too.
type Flags struct {
	cmd            *cobra.Command
	recipients     []string
	recipientFiles []string
	identities     []string
	tempDir        string
	instanceRole   bool
	sse, kmsKey    string
}

// WriteFlags adds the flags of a command that writes backups.
func WriteFlags(cmd *cobra.Command) *Flags {
	f := newFlags(cmd, "TMPDIR")
	cmd.Flags().StringArrayVar(&f.recipients, "recipient", nil, "encrypt to this age public `key`; can be repeated")
	cmd.Flags().StringArrayVar(&f.recipientFiles, "recipients-file", nil, "encrypt to the age public keys in this `file`; can be repeated")
	cmd.Flags().StringVar(&f.sse, "s3-sse", "", "request server-side encryption with this `algorithm`: AES256 or aws:kms")
	cmd.Flags().StringVar(&f.kmsKey, "s3-sse-kms-key-id", "", "request server-side encryption with this KMS `key`")
	program.FromEnviron(cmd, "recipient", "recipients-file", "s3-sse", "s3-sse-kms-key-id")
	return f
}

// ReadFlags adds the flags of a command that reads backups. defaultTempDir describes the default of --temp-dir.
func ReadFlags(cmd *cobra.Command, defaultTempDir string) *Flags {
	f := newFlags(cmd, defaultTempDir)
	cmd.Flags().StringArrayVar(&f.identities, "identity", nil, "decrypt with the age secret keys in this `file`; can be repeated")
	program.FromEnviron(cmd, "identity")
	return f
}

func newFlags(cmd *cobra.Command, defaultTempDir string) *Flags {
	f := &Flags{cmd: cmd}
	cmd.Flags().StringVar(&f.tempDir, "temp-dir", "", "`directory` for the temporary clear-text copy of an encrypted or remote backup "+
		"(default: "+defaultTempDir+")")
	cmd.Flags().BoolVar(&f.instanceRole, "s3-instance-role", false, "without other credentials, get them from the metadata service of "+
		"the machine or container")
	program.FromEnviron(cmd, "temp-dir", "s3-instance-role")
	return f
}

// Access is what the flags say.
type Access struct {
	Recipients encryption.Recipients
	Identities encryption.Identities
	TempDir    string
	s3         objstore.Options
	writes     bool
}

// Load reads the keys. The environment must have been applied to the command.
func (f *Flags) Load(run *program.Run) (Access, error) {
	a := Access{TempDir: f.tempDir, writes: f.cmd.Flags().Lookup("recipient") != nil, s3: objstore.Options{
		Getenv: run.Getenv, InstanceRole: f.instanceRole, Patient: true,
		Ignored: func(setting string) {
			run.Warnf("%s is ignored; set AWS_ENDPOINT_URL_S3, and for a role AWS_ENDPOINT_URL_STS, to the endpoint that you need", setting)
		},
		Retrying: func(err error) {
			run.Warnf("%v; retrying for up to %.0f minutes", err, objstore.RetryTimeout.Minutes())
		},
	}}
	switch {
	case f.sse == "aws:kms" || f.sse == "" && f.kmsKey != "":
		a.s3.Encryption, _ = encrypt.NewSSEKMS(f.kmsKey, nil) // only an encryption context can be invalid
	case f.sse == "AES256" && f.kmsKey == "":
		a.s3.Encryption = encrypt.NewSSE()
	case f.sse != "":
		return a, exit.Errorf(exit.BadArgs, "--s3-sse is %q", f.sse).Hint("allowed: aws:kms, or AES256 without --s3-sse-kms-key-id")
	}
	const keygen = "`age-keygen -o key.txt` creates a secret key and prints its public key"
	for _, list := range f.recipients {
		keys := values.List(list)
		if len(keys) == 0 { // a script's variable is unset, and clear text is not what it meant
			keys = []string{""}
		}
		for _, key := range keys {
			if err := a.Recipients.Add(key); err != nil {
				return a, exit.Errorf(exit.BadArgs, "--recipient: %w", err).Hint(keygen).Hint("for a file of public keys, use --recipients-file")
			}
		}
	}
	for _, path := range f.recipientFiles {
		if err := a.Recipients.AddFile(path); err != nil {
			return a, exit.Errorf(exit.BadArgs, "--recipients-file: %w", err).Hint(keygen)
		}
	}
	if name := recipientVariable(run); name != "" && len(a.Recipients.Names) == 0 && a.writes {
		return a, exit.Errorf(exit.BadArgs, "the environment variable %s is empty or misspelled, so the backup would not be encrypted", name).
			Hint("set QUORUMCTL_RECIPIENT or QUORUMCTL_RECIPIENTS_FILE; for a backup in clear text, unset %s", name)
	}
	for _, path := range f.identities {
		if err := a.Identities.AddFile(path); err != nil {
			return a, exit.Errorf(exit.BadArgs, "--identity: %w", err).Hint("specify the file that `age-keygen -o` wrote")
		}
	}
	return a, nil
}

// recipientVariable returns the name of an environment variable that shows the intent to encrypt, or "".
func recipientVariable(run *program.Run) string {
	for _, pair := range run.Environ {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "QUORUMCTL_RECIP") || strings.HasPrefix(name, "ETCDCTL_RECIP") {
			return name
		}
	}
	return ""
}

// Repository returns the bucket or directory that the user has named. It makes no request.
func (a Access) Repository(name string) (backup.Repository, error) {
	if !objstore.IsURL(name) {
		return backup.Directory(name), nil
	}
	a.s3.Patient = !a.writes // a continuous backup reports a failed request, and repeats it itself
	store, err := objstore.OpenBucket(name, a.s3)
	return backup.Repository{Store: store}, err
}
