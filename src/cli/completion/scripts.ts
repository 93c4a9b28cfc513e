/**
 * Completion for bash. It divides words at equals signs and colons, too, and replaces only what follows the last one: words are put
 * together again for belt, and its answers cut. Where belt has nothing to offer, files are completed.
 */
const bash = `# Completion of belt for bash. To load it: source <(belt completion bash)
_belt() {
  local IFS=$'\\n' part glue= count=0 words=()
  for part in "\${COMP_WORDS[@]:1:COMP_CWORD}"; do
    if [[ $count -gt 0 && ( $part == [=:] || -n $glue ) ]]; then words[count-1]+=$part; else words[count++]=$part; fi
    if [[ $part == [=:] ]]; then glue=1; else glue=; fi
  done
  local typed=\${words[count-1]} current=\${COMP_WORDS[COMP_CWORD]}
  if [[ $current == [=:] ]]; then current=; fi
  local kept=\${typed%"$current"}
  COMPREPLY=($(belt __complete -- "\${words[@]}" 2>/dev/null))
  COMPREPLY=("\${COMPREPLY[@]#"$kept"}")
  if [[ \${#COMPREPLY[@]} -eq 0 ]]; then
    compopt -o filenames 2>/dev/null
    COMPREPLY=($(compgen -f -- "$current"))
  elif [[ \${COMPREPLY[0]} == *= ]]; then
    compopt -o nospace 2>/dev/null
  fi
}
complete -F _belt belt
`;

/** Completion for zsh. The alias turns off globbing for belt, so that \`belt rm node[1:4]\` needs no quotes there. */
const zsh = `#compdef belt
# Completion of belt for zsh. To load it: source <(belt completion zsh)
alias belt='noglob belt'
_belt() {
  local -a candidates
  candidates=("\${(@f)$(command belt __complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  candidates=("\${(@)candidates:#}")
  if [[ "\${candidates[1]}" == *= ]]; then
    compadd -S '' -a candidates
  elif (( \${#candidates} )); then
    compadd -a candidates
  else
    compset -P '*='
    _files
  fi
}
if [[ "\${funcstack[1]}" == _belt ]]; then
  _belt "$@"
else
  compdef _belt belt
fi
`;

/** Completion for fish. \`commandline\` gives the words before the cursor and the one being typed. */
const fish = `# Completion of belt for fish. To load it: belt completion fish | source
function __belt_complete
    set -l words (commandline -opc) (commandline -ct)
    belt __complete -- $words[2..-1] 2>/dev/null
end
complete -c belt -a '(__belt_complete)'
`;

/** The shells that have completion. */
export const completionShells = ["bash", "zsh", "fish"] as const;

/** The completion script of each shell. Each asks `belt __complete` with the words typed so far. */
export const completionScripts: Readonly<Record<(typeof completionShells)[number], string>> = { bash, zsh, fish };
