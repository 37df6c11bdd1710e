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

const certHelp = `Make the certificates with which members and clients of a cluster know each other, and look at such files.

A certificate says who somebody is, and a key proves it. An authority (CA) signs certificates: who has its file ca.crt trusts
them. So make one authority, then a certificate for each member and for each user. All files are in one folder. Keep it where
nobody else can read it, and give to each machine only what these commands name.

The same command again renews a certificate, with the same key.`

// defaultDir is the folder of all files.
const defaultDir = "tls"

// New returns the command cert.
func New(run *program.Run) *cobra.Command { return newCert(run, time.Now) }

func newCert(run *program.Run, now func() time.Time) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cert <subcommand>",
		Short: "Make certificates for members and clients, or say what a file is",
		Long:  certHelp,
		Example: `  quorumctl cert init
  quorumctl cert member n1 10.0.0.1 n1.example.org
  quorumctl cert client alice`,
	}
	return program.Group(cmd, newInit(run, now), newMember(run, now), newClient(run, now), newShow(run, now), newRevoke(run, now))
}

// folderFlag gives cmd the flag --dir.
func folderFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("dir", defaultDir, "folder with the authority and what it signed")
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
