package coord

// writeReceipt writes the receipt of a completed snapshot in the background, if a source acknowledges its input.
// A receipt that is still waiting for its turn is replaced, so nothing waits for a slow storage.
func (d *driver) writeReceipt(id int64) {
	if d.cfg.Acknowledges == nil || !d.cfg.Acknowledges() || d.dueReceipt.Swap(id) != 0 {
		return
	}
	d.receipts.do(func() {
		if err := d.cfg.Attempt.WriteReceipt(d.ctx, d.dueReceipt.Swap(0)); err != nil && d.ctx.Err() == nil {
			d.cfg.Logger.Warn("cannot record which checkpoint holds the acknowledged records; the next checkpoint tries again", "error", err)
		}
	})
}
