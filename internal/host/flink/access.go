package flink

import "github.com/weirstream/weir/internal/control/rest"

// AccessFlag is a flag that names a file with credentials for a cluster's REST API.
type AccessFlag struct {
	Name, Help string
	File       *string
}

// AccessFlags returns the flags of every command that talks to a cluster. They set fields of c.
func AccessFlags(c *rest.Credentials) []AccessFlag {
	return []AccessFlag{
		{"flink-ca", "PEM file with the CA certificates that sign the certificate of Flink's REST API. Default: those of the system.", &c.CAFile},
		{"flink-cert", "PEM file with the client certificate for Flink's REST API.", &c.CertificateFile},
		{"flink-key", "PEM file with the unencrypted private key of --flink-cert. Default: the certificate's file.", &c.KeyFile},
		{"flink-token-file", "File with a bearer token for a proxy in front of Flink's REST API. It is read for each request.", &c.ProxyTokenFile},
	}
}
