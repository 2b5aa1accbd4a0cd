// Package upgrade tests upgrades with the binaries of real releases. A release processes the first half of a job's
// input, and two builds of the checkout the second half, one after the other.
// The output in PostgreSQL must equal that of an uninterrupted run.
//
// The step upgrade of .ci/run runs the tests. They need WEIR_POSTGRES, which is the directory of a server of
// scripts/postgres/postgres.sh, and WEIR_UPGRADE_JOBS, which is the directory of scripts/build-upgrade-jobs.sh.
package upgrade
