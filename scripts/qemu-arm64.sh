#!/usr/bin/env bash
# Runs a static program for linux/arm64 under qemu-user:
#
#   GOARCH=arm64 CGO_ENABLED=0 go test -exec "$PWD/scripts/qemu-arm64.sh" ./agg
#
# Without binfmt_misc, the kernel cannot start such a program, so the program cannot start itself as a child.
# Its os.Args[0] is therefore a launcher, PROGRAM.sh, which starts the program under the emulator again.
set -euo pipefail
program=$(realpath "${1:?usage: qemu-arm64.sh PROGRAM [ARGUMENT...]}")
launcher=$program.sh
# shellcheck disable=SC2016 # The launcher expands the variables.
printf '#!/usr/bin/env bash\nexec qemu-aarch64 -0 "$0" %q "$@"\n' "$program" > "$launcher"
chmod +x "$launcher"
exec "$launcher" "${@:2}"
