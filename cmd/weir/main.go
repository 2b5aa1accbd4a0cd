// Command weir is the command-line tool for operating Weir jobs. It controls running jobs, and
// inspects their snapshots, ledgers and Kafka transactions.
//
// This build reads only local directories. The build in cmd/weir/storages/weir also reads object
// storages and HDFS.
package main

import "github.com/weirstream/weir/cmd/weir/internal/command"

func main() { command.Main() }
