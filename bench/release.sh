# The comparison "compare.sh release", which sources this file. It compares the working tree with COMMIT, which is by
# default the newest release in scripts/releases.txt. Both run the benchmark programs of the working tree, so that a
# change to a benchmark does not pass for a change to Weir.
#
# The jobs are those of orders on heap, index-lsm (index on lsm with 256 MB), and the pipeline on each backend (events
# and events-lsm). The other commit is told to take incremental checkpoints, which older ones do not by default.
# Only the pipeline needs Java, for its broker. Each job runs in PAIRS pairs (default 3). The table has the median ratio of
# the working tree to COMMIT and the range of the ratios, so a ratio above 1 is a loss. The command fails if the results
# of a pair differ.

release_jobs=(totals totals-context reduce buffer sessions index pattern join ahead catch-up index-lsm events events-lsm)

# release_workload prints the records and the keys of a job. A run takes about 10 s on two cores, so it has checkpoints.
release_workload() { # JOB
  case $1 in
    totals | totals-context) echo 30000000 100000 ;;
    reduce | sessions)       echo 12000000 100000 ;;
    pattern)                 echo 12000000 100000 ;;
    join | ahead | catch-up) echo 16000000 100000 ;;
    buffer)                  echo 18600000 10000 ;;
    index)                   echo 6000000 10000 ;;
    index-lsm)               echo 2400000 10000 ;;
    events | events-lsm)     echo 2400000 0 ;;
  esac
}

is_release_job() { [[ " ${release_jobs[*]} " == *" $1 "* ]]; } # WORD

# build_sides builds a benchmark for the working tree, as NAME, and for the other commit, as NAME-old.
build_sides() { # NAME
  [ ! -e "$bin/$1-old" ] || return 0
  build "$1"
  rm -rf "${bin:?}/old/bench/$1"
  cp -r "$1" "$bin/old/bench/"
  if ! CGO_ENABLED=0 go -C "$bin/old/bench" build "${build_flags[@]}" -o "$bin/$1-old" "./$1"; then
    echo "bench/$1 does not compile with the other commit; name a newer commit, or other jobs" >&2
    return 1
  fi
}

# prepare_release_job builds the programs of a job, and loads its input.
prepare_release_job() { # JOB RECORDS
  if [[ $1 != events* ]]; then
    build_sides orders
  elif [ ! -e "$bin/events-old" ]; then
    build_sides events
    start_broker
    "$bin/events" -load -n "$2" -servers "$KAFKA" >&2
    # The broker's JVM is cold in the first run, which would count against the side that begins.
    run_side "" "$1" "$2" 0 > /dev/null
  fi
}

# run_side runs a job with the programs whose names end in SUFFIX.
run_side() { # SUFFIX JOB RECORDS KEYS
  local backend=heap
  [ -z "$1" ] || local -x WEIR_EXECUTION_CHECKPOINTING_INCREMENTAL=true
  [[ $2 != *-lsm ]] || backend=lsm
  if [[ $2 == events* ]]; then
    "$bin/events$1" -n "$3" -servers "$KAFKA" -backend "$backend"
  else
    "$bin/orders$1" -job "${2%-lsm}" -records "$3" -keys "$4" -backend "$backend"
  fi
}

# release_pair prints the CPU time per record in nanoseconds and the peak memory in MB, first of the other commit and
# then of the working tree. The second run of a pair tends to be faster, so the sides take turns to begin.
release_pair() { # NUMBER JOB RECORDS KEYS
  local old new side sums
  if (($1 % 2)); then
    old=$(run_side -old "${@:2}")
    new=$(run_side "" "${@:2}")
  else
    new=$(run_side "" "${@:2}")
    old=$(run_side -old "${@:2}")
  fi
  if [[ $2 == events* ]]; then # The pipeline does not say that it has finished, and fails otherwise.
    old+=" finished " new+=" finished "
  fi
  sums=$(compare_sums "${@:2}" "$old" "$new" "the other commit") || { echo "$2: the sum is $sums" >&2; return 1; }
  for side in "$old" "$new"; do
    awk -v cpu="$(anchor cpu <<< "$side")" -v rss="$(anchor rss <<< "$side")" -v job="$2" \
      'BEGIN { printf "%.0f %d ", job ~ /^events/ ? cpu : cpu * 1000, rss }'
  done
  echo
}

# release_cells prints three cells for two columns of the pairs: the median of each, and the ratios.
release_cells() { # OLD_COLUMN NEW_COLUMN
  local column
  for column in "\$$1" "\$$2" "\$$2 / \$$1"; do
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
  local commit job n k pair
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
  printf '| job | CPU ns/record: %s | now | ratio | peak MB: %s | now | ratio |\n' "$commit" "$commit"
  printf '|---|---|---|---|---|---|---|\n'
  for job; do
    read -r n k < <(release_workload "$job")
    n=${RECORDS:-$n}
    prepare_release_job "$job" "$n"
    for pair in $(seq "${PAIRS:-3}"); do
      release_pair "$pair" "$job" "$n" "$k"
    done > "$bin/pairs"
    echo "| $job |$(release_cells 1 3)$(release_cells 2 4)"
  done
}
