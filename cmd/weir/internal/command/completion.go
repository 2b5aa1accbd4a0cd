package command

import (
	"context"
	"io"

	"github.com/spf13/cobra"
)

const completionUsage = `Usage: weir completion bash|zsh|fish

Print a script for shell completion. It completes commands, flags, their values
and the names of running jobs. The script asks the weir on your PATH for the
candidates, so it stays valid after an upgrade. To load it in each new shell, add
one line to the shell's startup file:

  ~/.bashrc                    eval "$(weir completion bash)"
  ~/.zshrc, after compinit     eval "$(weir completion zsh)"
  ~/.config/fish/config.fish   weir completion fish | source
`

func (p *Program) completion(f *flags) action {
	f.omitOutput()
	return func(_ context.Context, operands []string) error {
		if len(operands) != 1 {
			return misuse("completion needs one shell: weir completion bash|zsh|fish")
		}
		switch operands[0] {
		case "bash":
			_, err := io.WriteString(p.Stdout, bashScript)
			return err
		case "zsh":
			return f.command.Root().GenZshCompletion(p.Stdout)
		case "fish":
			return f.command.Root().GenFishCompletion(p.Stdout, true)
		}
		return misuse("unknown shell %q: must be bash, zsh or fish", operands[0])
	}
}

// bashScript replaces cobra's script, which fails without the package bash-completion. Cobra prints the candidates,
// and then a colon and a directive, which is 0 for a file name.
const bashScript = `_weir() {
	local line=${COMP_LINE:0:COMP_POINT} words value
	# COMP_WORDS is also split at = and :, so split the line again. The added
	# character keeps an empty last word.
	read -a words <<<"${line}x"
	local last=$((${#words[@]} - 1))
	words[last]=${words[last]%x}
	# bash replaces only the part of the last word that it passes as $2.
	local kept=${words[last]%"$2"} typed=${words[last]#-*=}
	COMPREPLY=()
	while IFS= read -r value; do
		if [[ $value == :* ]]; then
			[[ $value == :0 ]] || compopt +o default 2>/dev/null
		elif [[ $value == "$typed"* ]]; then
			printf -v value %q "${value#"${kept#-*=}"}"
			COMPREPLY+=("$value")
		fi
	done < <(weir ` + cobra.ShellCompNoDescRequestCmd + ` "${words[@]:1}" 2>/dev/null)
	return 0
}
complete -o default -F _weir weir
`
