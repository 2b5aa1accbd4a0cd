# The comparison "compare.sh release", which sources this file. It compares the working tree with COMMIT, which is by
# default the newest release in scripts/releases.txt. Both run the benchmark programs of the working tree, so that a
# change to a benchmark does not pass for a change to Weir.
#
# release_command lists the jobs. The other commit is told to take incremental checkpoints, which older ones do not by
# default. Only the jobs on Kafka need Java, for their broker. Each job runs in PAIRS pairs (default 3). The table has the
# median ratio of the working tree to COMMIT and the range of the ratios, so a ratio above 1 is a loss. The command fails if
# the results of a pair differ.

release_jobs=(totals totals-context reduce buffer sessions index pattern join ahead catch-up balances index-lsm few-maps-lsm slow-lsm
  q4 q9 q18 q20 twenty events events-expiring events-lsm)

# release_command prints the folder of a job's program, and its flags. A run takes about 10 s on two cores, so it has
# checkpoints. RECORDS changes that.
release_command() { # JOB
  local orders="orders -backend heap -job $1 -keys" events="events -servers ${KAFKA:-} -n ${RECORDS:-2400000}"
  case $1 in
    totals | totals-context)     echo "$orders 100000 -records ${RECORDS:-30000000}" ;;
    reduce | sessions | pattern) echo "$orders 100000 -records ${RECORDS:-12000000}" ;;
    join | ahead | catch-up)     echo "$orders 100000 -records ${RECORDS:-16000000}" ;;
    buffer)                      echo "$orders 10000 -records ${RECORDS:-18600000}" ;;
    index)                       echo "$orders 10000 -records ${RECORDS:-6000000}" ;;
    balances)                    echo "$orders 1000000 -records ${RECORDS:-30000000} -checkpoint-interval 1s" ;;
    index-lsm)                   echo "orders -backend lsm -job index -keys 10000 -records ${RECORDS:-2400000}" ;;
    few-maps-lsm)                echo "orders -backend lsm -job index -keys 3000 -records ${RECORDS:-2400000}" ;;
    slow-lsm)                    echo "runtime/aging -slow" ;;
    q4 | q9 | q18 | q20)         echo "nexmark -cost -queries $1 -events ${RECORDS:-10000000}" ;;
    twenty)                      echo "tables -twenty -orders 100000 -changes ${RECORDS:-200000}" ;;
    events)                      echo "$events" ;;
    events-expiring)             echo "$events -ttl 2s" ;;
    events-lsm)                  echo "$events -backend lsm" ;;
  esac
}

is_release_job() { [[ " ${release_jobs[*]} " == *" $1 "* ]]; } # WORD

# build_sides builds a benchmark for the working tree, as NAME, and for the other commit, as NAME-old. NAME is the last
# part of its folder.
build_sides() { # FOLDER
  local old=$bin/${1##*/}-old
  [ ! -e "$old" ] || return 0
  build "$1"
  rm -rf "${bin:?}/old/bench/$1"
  mkdir -p "$bin/old/bench/$1"
  cp -r "$1/." "$bin/old/bench/$1"
  if ! CGO_ENABLED=0 go -C "$bin/old/bench" build "${build_flags[@]}" -o "$old" "./$1"; then
    echo "bench/$1 does not compile with the other commit; name a newer commit, or other jobs" >&2
    return 1
  fi
}

# prepare_release_job builds the programs of a job, and loads its input.
prepare_release_job() { # JOB
  local folder
  read -r folder _ < <(release_command "$1")
  build_sides "$folder"
  if [ "$folder" = events ] && [ -z "${has_events:-}" ]; then
    has_events=yes
    start_broker
    run_side "" "$1" -load >&2
    # The broker's JVM is cold in the first run, which would count against the side that begins.
    run_side "" "$1" > /dev/null
  fi
}

# run_side runs a job with the programs whose names end in SUFFIX.
run_side() { # SUFFIX JOB [FLAG ...]
  local words
  read -ra words < <(release_command "$2")
  [ -z "$1" ] || local -x WEIR_EXECUTION_CHECKPOINTING_INCREMENTAL=true
  "$bin/${words[0]##*/}$1" "${words[@]:1}" "${@:3}"
}

# release_pair prints the CPU time per record in nanoseconds, the peak memory and the written MB, first of the other commit
# and then of the working tree. The second run of a pair tends to be faster, so the sides take turns to begin.
release_pair() { # NUMBER JOB
  local old new side sums
  if (($1 % 2)); then
    old=$(run_side -old "$2")
    new=$(run_side "" "$2")
  else
    new=$(run_side "" "$2")
    old=$(run_side -old "$2")
  fi
  if [[ $2 == events* ]]; then # The pipeline does not say that it has finished, and fails otherwise.
    old+=" finished " new+=" finished "
  fi
  # Only the sum of pattern needs the numbers of records and keys.
  sums=$(compare_sums "$2" "${RECORDS:-12000000}" 100000 "$old" "$new" "the other commit") || { echo "$2: the sum is $sums" >&2; return 1; }
  for side in "$old" "$new"; do
    awk -v cpu="$(anchor cpu <<< "$side")" -v rss="$(anchor rss <<< "$side")" -v written="$(anchor written <<< "$side")" -v line="$side" \
      'BEGIN { printf "%.0f %d %d ", line ~ /us\/rec/ ? cpu * 1000 : cpu, rss, written }'
  done
  echo
}

# release_cells prints three cells for two columns of the pairs: the median of each, and the ratios.
release_cells() { # OLD_COLUMN NEW_COLUMN
  local column
  for column in "\$$1" "\$$2" "\$$2 / (\$$1 ? \$$1 : 1)"; do
    awk "{ print $column }" "$bin/pairs" | LC_ALL=C sort -g | awk -v ratio="${column//[^\/]/}" '
      { value[NR] = $1 }
      END {
        median = (value[int((NR + 1) / 2)] + value[int(NR / 2) + 1]) / 2
        if (ratio) printf " %.2f (%.2f to %.2f) |", median, value[1], value[NR]
        else printf " %.0f |", median
      }'
  done
}

compare_release() { # [COMMIT] [JOB ...]
  local commit job pair
  shopt -s inherit_errexit # A run that fails inside $(...) must end the comparison.
  commit=$(tail -1 ../scripts/releases.txt)
  if [ $# -gt 0 ] && ! is_release_job "$1"; then
    commit=$1
    shift
  fi
  if ! git rev-parse -q --verify "$commit^{commit}" > /dev/null; then
    echo "$commit is neither a commit of this clone nor one of the jobs ${release_jobs[*]}" >&2
    [ "$(git rev-parse --is-shallow-repository)" = false ] ||
      echo "this clone is shallow; run git fetch --unshallow" >&2
    return 2
  fi
  [ $# -gt 0 ] || set -- "${release_jobs[@]}"
  for job; do
    is_release_job "$job" || { echo "unknown job $job; use ${release_jobs[*]}" >&2; return 2; }
  done
  mkdir "$bin/old"
  git -C .. archive "$commit" | tar -x -C "$bin/old"
  rm -rf "$bin/old/bench/internal"
  cp -r internal "$bin/old/bench/"
  commit=$(git rev-parse --short=8 "$commit")
  printf '| job | CPU ns/record: %s | now | ratio | peak MB: %s | now | ratio | written MB: %s | now | ratio |\n' "$commit" "$commit" "$commit"
  printf '|---|---|---|---|---|---|---|---|---|---|\n'
  for job; do
    prepare_release_job "$job"
    for pair in $(seq "${PAIRS:-3}"); do
      release_pair "$pair" "$job"
    done > "$bin/pairs"
    echo "| $job |$(release_cells 1 4)$(release_cells 2 5)$(release_cells 3 6)"
  done
}
