package logical

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

var (
	// SlotPattern matches the names of Weir's slots and publications.
	SlotPattern = regexp.MustCompile(`^weir_[a-z0-9_]{1,58}$`)
	notInSlot   = regexp.MustCompile(`[^a-z0-9]+`)
)

// slotName returns the name of a source's slot and publication. It does not depend on the job's state,
// so a job that has lost its checkpoints replaces its slot instead of leaving it behind; see slotClaim. The
// databases of a server share the names of slots.
func (s *Source) slotName(ctx context.Context, job connector.Config) (string, error) {
	settings, _, err := s.Settings(ctx)
	if err != nil {
		return "", err
	}
	name := cmp.Or(jobcontext.From(ctx).Postgres.SlotName, job.Job) + "\x00" + job.Operator
	hash := sha256.Sum256([]byte(name + "\x00" + cmp.Or(settings.Database, settings.User)))
	return fmt.Sprintf("weir_%.34s_%x", notInSlot.ReplaceAllString(strings.ToLower(name), "_"), hash[:4]), nil
}

// temporarySlot returns a new name that begins with slot. A result of slotName has room for two calls.
func temporarySlot(slot string) string { return slot + "_" + strings.ToLower(rand.Text()[:6]) }

// WithConnection calls fn with a connection. It does not retry.
func (s *Source) WithConnection(ctx context.Context, fn func(*Conn) error) error {
	if s.err != nil {
		return s.err
	}
	conn := &Conn{source: s}
	defer conn.disconnect()
	if err := conn.connect(ctx); err != nil {
		return err
	}
	return fn(conn)
}
