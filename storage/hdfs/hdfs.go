// Package hdfs stores checkpoints and savepoints in the Hadoop file system:
//
//	runner.Main("page-latency", build, runner.WithStorage(hdfs.Storage()))
//
// URLs have the form hdfs://[USER@]NAMENODE[:PORT]/PATH, or hdfs:///PATH for the default file
// system of the configuration in HADOOP_CONF_DIR. NAMENODE may be the name of a high-availability
// cluster in that configuration, which selects all of its NameNodes.
package hdfs

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"strings"

	"github.com/colinmarc/hdfs/v2"
	"github.com/colinmarc/hdfs/v2/hadoopconf"

	"github.com/weirstream/weir/storage"
	"github.com/weirstream/weir/storage/internal/idleconn"
)

// defaultPort is the NameNode port for URLs without a port.
const defaultPort = "8020"

// Storage returns the scheme for hdfs:// URLs. The options are applied last and can override any
// client setting. To log in to a cluster that uses Kerberos, pass an option that sets
// KerberosClient.
func Storage(options ...func(*hdfs.ClientOptions)) storage.Scheme { return scheme{options} }

type scheme struct {
	options []func(*hdfs.ClientOptions)
}

// Schemes implements storage.Scheme.
func (scheme) Schemes() []string { return []string{"hdfs"} }

// Open implements storage.Scheme. It sends no request.
func (s scheme) Open(_ context.Context, u *url.URL) (storage.Blobs, error) {
	for name := range u.Query() {
		return nil, fmt.Errorf("unknown parameter %q: hdfs:// URLs take no parameters; settings come from HADOOP_CONF_DIR", name)
	}
	conf, err := hadoopconf.LoadFromEnvironment()
	if err != nil {
		return nil, fmt.Errorf("read the Hadoop configuration (HADOOP_CONF_DIR): %w", err)
	}
	o, err := clientOptions(u, conf)
	if err != nil {
		return nil, err
	}
	for _, set := range s.options {
		set(&o)
	}
	b, err := newBlobs(u, o)
	if err != nil {
		return nil, err
	}
	if u.Host == "" {
		b.cluster = defaultCluster(conf)
	}
	return b, nil
}

// defaultCluster is the host of the default file system, empty if that is not HDFS.
func defaultCluster(conf hadoopconf.HadoopConf) string {
	u, err := url.Parse(strings.TrimSpace(cmp.Or(conf["fs.defaultFS"], conf["fs.default.name"])))
	if err != nil || u.Scheme != "hdfs" {
		return ""
	}
	return u.Host
}

func clientOptions(u *url.URL, conf hadoopconf.HadoopConf) (hdfs.ClientOptions, error) {
	o := hdfs.ClientOptionsFromConf(conf)
	o.NamenodeDialFunc, o.DatanodeDialFunc = idleconn.Dial(idleconn.Timeout), idleconn.Dial(idleconn.Timeout)
	o.Addresses = nameNodes(u, conf)
	if len(o.Addresses) == 0 {
		return o, fmt.Errorf("%s names no NameNode, and no Hadoop configuration provides one: write hdfs://NAMENODE:PORT/PATH, or set HADOOP_CONF_DIR: %w", u, storage.ErrFatal)
	}
	var err error
	o.User, err = userOf(u)
	return o, err
}

// nameNodes returns the NameNode addresses of the cluster that u refers to. By default the client
// would use the addresses of all clusters in the configuration.
func nameNodes(u *url.URL, conf hadoopconf.HadoopConf) (addresses []string) {
	if u.Host == "" {
		if u = (&url.URL{Host: defaultCluster(conf)}); u.Host == "" {
			return nil
		}
	}
	key, nodes := "dfs.namenode.rpc-address."+u.Host, conf["dfs.ha.namenodes."+u.Host]
	if nodes == "" {
		return []string{cmp.Or(conf[key], net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort)))}
	}
	for node := range strings.SplitSeq(nodes, ",") {
		if address := conf[key+"."+strings.TrimSpace(node)]; address != "" {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// userOf returns the HDFS user name, chosen as Hadoop's own client chooses it.
func userOf(u *url.URL) (string, error) {
	if name := u.User.Username(); name != "" {
		return name, nil
	}
	if name := os.Getenv("HADOOP_USER_NAME"); name != "" {
		return name, nil
	}
	me, err := user.Current()
	if err != nil {
		return "", fmt.Errorf("cannot determine the current user: set HADOOP_USER_NAME: %w", err)
	}
	return me.Username, nil
}
