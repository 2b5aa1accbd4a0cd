# This file is sourced. It lets the go command fetch Weir from the local checkout as
# if the checkout were the public repository.

module=github.com/weirstream/weir

# use_local_origin creates a repository in DIR whose branch main is REVISION of
# CHECKOUT, and redirects the module's URL to DIR for the rest of this shell.
use_local_origin() { # CHECKOUT REVISION DIR
  local commit
  commit=$(git -C "$1" rev-parse --verify --quiet "$2^{commit}") ||
    { echo "$2 is not a commit of $1: name a branch, a tag or a commit hash" >&2; exit 1; }
  git clone --quiet --bare "$1" "$3"
  git -C "$3" update-ref refs/heads/main "$commit"
  git -C "$3" symbolic-ref HEAD refs/heads/main
  export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0="url.file://$3.insteadOf" GIT_CONFIG_VALUE_0="https://$module"
  export GOPRIVATE=$module GONOPROXY=$module GONOSUMDB=$module
}
