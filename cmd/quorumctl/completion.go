package main

import (
	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

const completionHelp = `Print a shell completion script for quorumctl's commands and flags.

To load it in the current shell:

  bash         source <(quorumctl completion bash)
  zsh          source <(quorumctl completion zsh)
  fish         quorumctl completion fish | source
  PowerShell   quorumctl completion powershell | Out-String | Invoke-Expression

To load it in every new shell, save it as:

  bash         /etc/bash_completion.d/quorumctl
  zsh          a file _quorumctl in a directory of $fpath, with compinit enabled
  fish         ~/.config/fish/completions/quorumctl.fish
  PowerShell   a file that your profile loads`

func (a *app) newCompletion() *cobra.Command {
	return &cobra.Command{
		Use:   "completion [bash|zsh|fish|powershell]",
		Short: "Print a shell completion script",
		Long:  completionHelp,
		Example: `  quorumctl completion bash > /etc/bash_completion.d/quorumctl
  quorumctl completion zsh > "${fpath[1]}/_quorumctl"`,
		DisableFlagsInUseLine: true,
		ValidArgs:             []string{"bash", "zsh", "fish", "powershell"},
		Args: func(cmd *cobra.Command, args []string) error {
			check := cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)
			if err := check(cmd, args); err != nil {
				return exit.Errorf(exit.Failure, "%w", err).Hint("specify one shell: bash, zsh, fish or powershell")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(a.Stdout, true)
			case "zsh":
				return root.GenZshCompletion(a.Stdout)
			case "fish":
				return root.GenFishCompletion(a.Stdout, true)
			default:
				return root.GenPowerShellCompletionWithDesc(a.Stdout)
			}
		},
	}
}
