// Package cert has the command cert, which makes the certificates of a cluster and says what such files are.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package cert

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

const certHelp = "Create, renew, revoke and inspect the TLS certificates for mutual TLS (mTLS) between members and clients.\n\n" +
	"First create a certificate authority (CA) with `cert init`. Then issue a certificate for each member and each user.\n" +
	"Members and clients that have the CA certificate, ca.crt, trust the certificates that the CA issued.\n\n" +
	"All files are kept in one directory, which also holds the CA's private key. Keep that directory private, and copy to\n" +
	"each machine only the files that the commands list.\n\n" +
	"To renew a certificate, run the same command again. The private key stays the same."

// defaultDir is the folder of all files.
const defaultDir = "tls"

// New returns the command cert.
func New(run *program.Run) *cobra.Command { return newCert(run, time.Now) }

func newCert(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cert <subcommand>",
		Short: "Create, renew, revoke and inspect TLS certificates",
		Long:  certHelp,
		Example: `  quorumctl cert init
  quorumctl cert member n1 10.0.0.1 n1.example.org
  quorumctl cert client alice`,
	}
	return program.Group(cmd, newInit(run, now), newMember(run, now), newClient(run, now), newShow(run, now), newRevoke(run, now))
}

// folderFlag gives cmd the flag --dir.
func folderFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("dir", defaultDir, "directory that holds the CA and the certificates that it issued")
}

func folder(dir string, now func() time.Time) issue.Folder { return issue.Folder{Dir: dir, Now: now()} }

// command writes a command of this package for the folder that is in use.
func command(dir string, words ...string) string {
	text := "quorumctl cert"
	for _, word := range words {
		text += " " + shellword.Quote(word)
	}
	if dir != defaultDir {
		text += " --dir " + shellword.Quote(dir)
	}
	return text
}

func day(t time.Time) string { return t.UTC().Format("2 January 2006") }
