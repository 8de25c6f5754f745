# Let zsh read its usual startup files, then put natslab's commands first on PATH. See ../jupyterlab.py.
if [[ -n $_NATSLAB_ZDOTDIR ]]; then ZDOTDIR=$_NATSLAB_ZDOTDIR; else unset ZDOTDIR; fi
[[ -r ${ZDOTDIR:-$HOME}/.zshenv ]] && source "${ZDOTDIR:-$HOME}/.zshenv"

_natslab_set_path() {
  PATH="$_NATSLAB_SCRIPTS:$PATH"
  unset _NATSLAB_ZDOTDIR _NATSLAB_SCRIPTS
  precmd_functions=(${precmd_functions:#_natslab_set_path})
}
precmd_functions+=(_natslab_set_path)
