package postgres

import "context"

// Release 62153cb gives its sessions names without a prefix, and leaves the names in a pool, where other clients
// inherit them. The sink therefore cannot end such a session.

// warnOfUnproven reports the processes that have the name of an earlier attempt and that fence leaves.
func (s *session) warnOfUnproven(ctx context.Context) error {
	_, unproven, err := otherBackends(ctx, s.conn)
	var pids []int32
	for _, b := range unproven {
		if s.isStale(b) {
			pids = append(pids, b.PID)
		}
	}
	if len(pids) > 0 {
		s.owner.Logger().Warn("PostgreSQL sessions have the name that release 62153cb gave to this job, and the sink leaves them because a pooler may have passed them to other clients; "+
			"end the job's old process, which could block or overwrite rows, and renew the connections of a pool", "server_processes", pids)
	}
	return err
}
