#!/usr/bin/env bash
# Filters the output of "apidiff -m -incompatible". It prints the changes of names that a file below DOCS shows and
# the section "Unreleased" of CHANGELOG does not mention.
#
#   unannounced-breaks.sh DOCS CHANGELOG < CHANGES
#
# It searches text and resolves no types. In doubt a name counts as shown, which costs only a line in the changelog.
set -euo pipefail
docs=${1:?usage: unannounced-breaks.sh DOCS CHANGELOG}
unreleased=$(awk '/^## / { inside = ($2 == "Unreleased") } inside' "${2:?usage: unannounced-breaks.sh DOCS CHANGELOG}")

shown() { grep -rqE -- "$1" "$docs"; }
announced() { grep -qE -- "$1" <<< "$unreleased"; }

# The patterns below match a name as code, so that an ordinary word at the start of a sentence is no match.
package_pattern() { echo "/$1[\"\`]|\`$1\`|\\b$1\\.[A-Z]"; }   # PACKAGE
name_pattern() { echo "\\b$1\\.$2\\b|\`$2\\b"; }               # PACKAGE NAME
member_pattern() { echo "[.\`]$1\\b|\\b$1[:(]"; }              # FIELD_OR_METHOD

# is_unannounced reports whether a line of apidiff must be printed. A line of an unknown form is printed.
is_unannounced() { # LINE
  local pattern
  local removed_package='^- package .*/([^/]+): removed$'
  # The groups are the package, the name and the member in "./a/b.Name", "./a/b.Type.Field" or "./a/b.(*Type[T]).Method".
  local declaration='^- \./([^.]*/)?([^./]+)\.\(?\*?([[:alnum:]_]+)(\[[^]]*\])?\)?(\.([[:alnum:]_]+))?[:,]'
  if [[ $1 =~ $removed_package ]]; then
    pattern=$(package_pattern "${BASH_REMATCH[1]}")
  elif [[ $1 =~ $declaration ]]; then
    local package=${BASH_REMATCH[2]} name=${BASH_REMATCH[3]} member=${BASH_REMATCH[6]}
    # A method that an interface has gained is in no docs yet. It breaks the programs that implement the interface.
    if [ -z "$member" ] || [[ $1 == *': added'* ]]; then
      pattern=$(name_pattern "$package" "$name")
    else
      pattern=$(member_pattern "$member")
    fi
  else
    return 0
  fi
  shown "$pattern" && ! announced "$pattern"
}

while IFS= read -r line; do
  if is_unannounced "$line"; then
    echo "$line"
  fi
done
