package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/jobcontext"
)

const listSlotsUsage = `Usage: weir postgres-slots list [flags]

List the replication slots of PostgreSQL sources in one database, with the
write-ahead log that the server keeps for each. A slot is inactive while its job
is stopped or reads its snapshot. If a job will never run again, remove its slot
with "weir postgres-slots drop SLOT".
`

const dropSlotUsage = `Usage: weir postgres-slots drop SLOT [flags]

Drop the replication slot and the publication of a stopped job, so that the
server can delete its write-ahead log. The job can then continue only with a new
snapshot (postgres.snapshot).
`

// postgresFlags are the flags that describe the connection to PostgreSQL.
type postgresFlags struct{ url, configFile string }

func (d *postgresFlags) declare(f *flags) {
	f.text(&d.url, "url", "URL", "The connection string. Default: WEIR_POSTGRES_URL, which hides a password from other users.")
	f.text(&d.configFile, "config", "FILE", "Read postgres.url or postgres.url-file from this job configuration file.")
}

// bind adds the settings of the file and the environment to ctx.
func (d *postgresFlags) bind(ctx context.Context, environ []string) (_ context.Context, err error) {
	values := config.New()
	if d.configFile != "" {
		err = values.ReadFile(d.configFile)
	}
	if err := errors.Join(err, values.Environ(environ), values.CheckPostgres()); err != nil {
		return nil, usageError{err}
	}
	settings := values.Postgres()
	if d.url == "" && settings.URL == nil && settings.URLFile == "" {
		return nil, misuse("name the database with --url, --config or WEIR_POSTGRES_URL")
	}
	return jobcontext.With(ctx, func(v *jobcontext.Values) { v.Postgres = settings }), nil
}

func (p *Program) listSlots(f *flags) action {
	var database postgresFlags
	database.declare(f)
	return func(ctx context.Context, operands []string) error {
		if len(operands) > 0 {
			return misuse("unexpected argument %q; the commands of postgres-slots are %s", operands[0], p.listSubcommands("postgres-slots"))
		}
		ctx, err := database.bind(ctx, p.Environ)
		if err != nil {
			return err
		}
		slots, err := postgres.Slots(ctx, postgres.URL(database.url))
		if err != nil {
			return err
		}
		if f.output == "json" {
			return p.writeJSON(map[string]any{"slots": slots})
		}
		t := table{head: []string{"slot", "state", "retained WAL"}}
		for _, s := range slots {
			t.add(nil, s.Name, s.State, humanize.BinarySize(s.RetainedBytes))
		}
		t.write(p.Stdout)
		return nil
	}
}

func (p *Program) dropSlot(f *flags) action {
	var database postgresFlags
	var yes bool
	database.declare(f)
	f.boolean(&yes, "yes", "Do not ask for confirmation.")
	return func(ctx context.Context, operands []string) error {
		switch {
		case len(operands) != 1:
			return misuse("postgres-slots drop needs the name of one slot")
		case !yes && (!p.Interactive || f.output == "json"):
			return misuse("cannot prompt for confirmation: check the slot with \"list\", then add --yes")
		}
		ctx, err := database.bind(ctx, p.Environ)
		if err != nil {
			return err
		}
		slot := operands[0]
		if !yes && !p.confirmed(ctx, "The job will need a new snapshot. Drop "+slot) {
			return errNothingDone
		}
		if err := postgres.DropSlot(ctx, slot, postgres.URL(database.url)); err != nil {
			return err
		}
		if f.output == "json" {
			return p.writeJSON(map[string]string{"dropped": slot})
		}
		fmt.Fprintf(p.Stdout, "%s: dropped\n", slot)
		return nil
	}
}
