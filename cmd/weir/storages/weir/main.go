// Command weir is the command-line tool for operating Weir jobs, built with all storages. It
// accepts S3, Google Cloud Storage, Azure and HDFS URLs wherever it accepts a directory.
package main

import (
	"github.com/weirstream/weir/cmd/weir/internal/command"
	"github.com/weirstream/weir/storage/azure"
	"github.com/weirstream/weir/storage/gcs"
	"github.com/weirstream/weir/storage/hdfs"
	"github.com/weirstream/weir/storage/s3"
)

func main() { command.Main(s3.Storage(), gcs.Storage(), azure.Storage(), hdfs.Storage()) }
