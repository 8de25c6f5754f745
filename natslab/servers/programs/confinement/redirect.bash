# Loaded into a confined program's bash processes, to start each program through the launcher (children.py).
# natslab puts the definitions of _natslab_launcher and _natslab_tools above this text.
#
# Before each command, a trap defines a function with the program's name, which may be a path. Unlike a file on
# PATH, that works whatever the script does to its environment. No =~ here: it would change BASH_REMATCH.

# Move the first word of $rest, with its quotes and substitutions, to $word.
_natslab_take_word() {
  local open='' plain character special=$'[ \\\\\'"`(){}]'
  word=''
  while [[ $rest ]]; do
    plain=${rest%%$special*}
    character=${rest:${#plain}:1} rest=${rest:${#plain}+1} word+=$plain
    case ${open:0:1}$character in
      ' ') return 0 ;;
      "''" | '""' | '``' | '()' | '{}') open=${open:1} ;;
      \'?) ;;
      *\\) character+=${rest:0:1} rest=${rest:1} ;;
      \"[\(\{]) if [[ $plain == *\$ ]]; then open=$character$open; fi ;;
      \"?) ;;
      *[\'\"\`\(\{]) open=$character$open ;;
    esac
    word+=$character
  done
}

# Set _natslab_word to the next word of _natslab_rest. The short names must not hide the script's variables.
_natslab_advance() {
  local word rest=$_natslab_rest
  _natslab_take_word
  _natslab_word=$word _natslab_rest=$rest
}

# Let a command that cannot be intercepted at least inherit the variables. With an argument, which names the
# command, the shell exits instead if the command might reach another NATS.
_natslab_restore() {
  local exports
  exports=$("${_natslab_launcher[@]}" --restore ${1+"$1" "$_natslab_command"}) || exit
  eval "$exports"
  _natslab_restored=$PYTHONPATH$NODE_OPTIONS$NATSLAB_SNIPPET
}

# Define the function for the command that is about to run. The arguments are the script's own.
_natslab_intercept() {
  if [[ ${FUNCNAME[1]-} == _natslab_* || ${FUNCNAME[1]-} == "${_natslab_name:-/}" ]]; then return 0; fi
  if [[ $_natslab_name ]]; then unset -f -- "$_natslab_name"; fi
  _natslab_name='' _natslab_level=$BASH_SUBSHELL
  local _natslab_command=$BASH_COMMAND _natslab_rest=$BASH_COMMAND _natslab_word=''
  case $_natslab_rest in
    *[\<\>]\ /dev/tcp/* | *[\<\>]\ \"/dev/tcp/*) _natslab_restore 'the connection through /dev/tcp' ;;
    trap\ *\ DEBUG | set\ -o\ posix | set\ +T | set\ +o\ functrace)
      _natslab_restore "the part of the script after \`$_natslab_rest\`" ;;
    trap\ *) _natslab_has_trap=yes ;;
  esac
  # In the script's own traps, BASH_COMMAND stays that of the interrupted command.
  if [[ ${_natslab_has_trap-} && ${_natslab_restored-none} != "${PYTHONPATH-}${NODE_OPTIONS-}${NATSLAB_SNIPPET-}" ]]; then
    _natslab_restore
  fi
  while [[ $_natslab_rest && ! $_natslab_word ]]; do
    _natslab_advance
    if [[ $_natslab_word == [A-Za-z_]*=* ]]; then _natslab_word=''; fi
    case $_natslab_word in
      \(* | \[* | [\<\>\&]* | [0-9][\<\>]*) return 0 ;;
      *[\(\`\<\>\;\&\|]*) # to expand it would run something twice
        _natslab_restore "the program ${_natslab_word:0:200}"
        return 0 ;;
      *[\$\"\'\\~*?]*) _natslab_word=$(eval "set -- $_natslab_word" && printf %s "${1-}") ;;
    esac
  done
  case $_natslab_word in
    '' | echo | printf | for | case | read | local | export | :) return 0 ;;
    exec | command)
      case $_natslab_rest in
        '' | -[vV]* | [\<\>\&\{]* | [0-9]*) return 0 ;;
        -*) _natslab_restore "the program after $_natslab_word ${_natslab_rest%% *}"; return 0 ;;
      esac ;;
    *)
      if [[ " $_natslab_tools " == *" $_natslab_word "* ]]; then return 0; fi
      case $(type -t -- "$_natslab_word") in
        file) ;;
        '') if [[ ${_natslab_word##*/} != nats && $BASH_COMMAND != *PATH=* ]]; then return 0; fi ;;
        *) return 0 ;;
      esac ;;
  esac
  if [[ $_natslab_word == *[^[:alnum:]_./+@:,-]* ]]; then # no function can have that name
    _natslab_restore "${_natslab_word:0:200}, whose path has special characters,"
  else
    _natslab_name=$_natslab_word
    eval "function $_natslab_name { { _natslab_mute; } 2>/dev/null; _natslab_start $_natslab_name \"\$@\"; }"
  fi
}

# Keep natslab's own commands out of the output of `set -x`.
_natslab_mute() {
  _natslab_options=$-
  set +x
}

_natslab_start() {
  local _natslab_status=0
  if [[ $1 == exec ]]; then
    builtin exec "${_natslab_launcher[@]}" "${@:2}"
  elif [[ $1 == command ]]; then
    shift
  fi
  if [[ $_natslab_name == command ]] && { [[ ${1:--} == -* ]] || enable -- "$1" 2>/dev/null; }; then
    builtin command "$@" || _natslab_status=$?
  elif ((BASH_SUBSHELL > _natslab_level)); then # bash has forked for this command alone: $! must be the program
    builtin exec "${_natslab_launcher[@]}" "$@"
  else
    builtin command "${_natslab_launcher[@]}" "$@" || _natslab_status=$?
  fi
  { if [[ $_natslab_options == *x* ]]; then set -x; fi; return $_natslab_status; } 2>/dev/null
}

_natslab_name=''
unset BASH_ENV
if [[ ${NATSLAB_BASH_ENV-} ]]; then
  export BASH_ENV=$NATSLAB_BASH_ENV
  unset NATSLAB_BASH_ENV
  if [[ -r $BASH_ENV ]]; then . "$BASH_ENV"; fi
fi
set -T
trap '{ _natslab_last=$_; _natslab_intercept ${1+"$@"} || :; : "$_natslab_last"; } 2>/dev/null' DEBUG
