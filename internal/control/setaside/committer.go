package setaside

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/control/config"
)

// fileCommitter is the committer of a file sink.
type fileCommitter interface {
	connector.Committer[filesink.Committable]
	connector.Inspector[filesink.Committable]
}

// committer publishes each file in the destination in which it is staged.
type committer struct {
	*sink
	ctx connector.CommitterContext
	// open holds the committers of the destinations by name. An earlier destination stays until it
	// has been swept once.
	open map[string]fileCommitter
}

func (s *sink) NewCommitter(ctx connector.CommitterContext) (connector.Committer[committable], error) {
	c := &committer{s, ctx, map[string]fileCommitter{}}
	if s.to == nil {
		return c, nil
	}
	_, err := c.add(s.to)
	return c, err
}

func (c *committer) add(d *destination) (fileCommitter, error) {
	files, err := d.files.NewCommitter(c.ctx)
	if err != nil {
		return nil, err
	}
	c.open[d.name] = files.(fileCommitter)
	return c.open[d.name], nil
}

// find returns the committer for a file.
func (c *committer) find(ctx context.Context, f committable) (fileCommitter, error) {
	if c.to != nil {
		// The directory may have been moved together with its staged files.
		if own := c.open[c.to.name]; f.dir == c.to.name || own.Inspect(ctx, []filesink.Committable{f.file}) == nil {
			return own, nil
		}
	}
	if earlier := c.open[f.dir]; earlier != nil {
		return earlier, nil
	}
	d, err := newDestination(f.dir, c.Schemes)
	if err == nil && f.hasParameters {
		err = errors.New("snapshots do not store the parameters of its URL")
	}
	if err != nil {
		key := config.ForID(config.BadRecordsDir, strings.TrimSuffix(c.ctx.Operator(), idSuffix))
		return nil, connector.Fatal(fmt.Errorf("cannot publish the bad records of the %s: %w; start the job once with the previous value of %s and suspend it, then change the key", f, err, key))
	}
	return c.add(d)
}

func (c *committer) Commit(ctx context.Context, files []committable) error {
	return c.forEach(ctx, files, fileCommitter.Commit)
}

// Inspect implements connector.Inspector.
func (c *committer) Inspect(ctx context.Context, files []committable) error {
	return c.forEach(ctx, files, fileCommitter.Inspect)
}

// forEach continues after errors that are the final outcome of one file.
func (c *committer) forEach(ctx context.Context, files []committable, do func(fileCommitter, context.Context, []filesink.Committable) error) error {
	var lost []error
	for i, f := range files {
		to, err := c.find(ctx, f)
		if err == nil {
			err = do(to, ctx, []filesink.Committable{f.file})
		}
		if errors.Is(err, connector.ErrTransactionLost) || errors.Is(err, connector.ErrTransactionUnknown) {
			lost = append(lost, &connector.CommitError{Index: i, Err: err})
		} else if err != nil {
			return err
		}
	}
	return errors.Join(lost...)
}

func (c *committer) Sweep(ctx context.Context, stillNewest func() error) error {
	for name, files := range c.open {
		err := files.Sweep(ctx, stillNewest)
		if c.to == nil || name != c.to.name {
			delete(c.open, name)
			err = errors.Join(err, files.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *committer) Close() (err error) {
	for _, files := range c.open {
		err = errors.Join(err, files.Close())
	}
	return err
}
