//go:build long

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
)

// scenario is a job with its input.
type scenario struct {
	job string
	// rows holds the number of rows that a correct run leaves in each destination.
	rows map[string]int
	// uninterrupted processes the whole input with one process. upgraded processes the first half with a release,
	// and the second half with two builds of the checkout.
	uninterrupted func(d *deployment, binary string)
	upgraded      func(d *deployment, old, current, redeployed string)
}

// half is the number of records in each half of the files. It ends within a window of the job state.
const half = 120

var scenarios = []scenario{
	// For each of 4 types, 9 places emit a line for each record but the first of the 40 keys, 3 places for every
	// second record, and the asynchronous call for every record.
	{"state", map[string]int{"progress": 2 * half, "lines": 4 * (9*(2*half-40) + 3*half + 2*half)}, readFiles, upgradeBetweenFiles},
	{"tables", map[string]int{
		"progress": 2 * half, "deletions": 0, "unrefunded": 2 * half * 9 / 10, "unrefunded_sums": 3, "stock": 2 * half, "stock_sums": 3,
		"renewals": 2 * half, "expiries": 2 * half, "renewals_sums": 3, "discounts": 160, "discounts_sums": 3,
	}, readFiles, upgradeBetweenFiles},
	{"orders", map[string]int{"deletions": 1, "unrefunded": 1801, "unrefunded_sums": 3, "stock": 200, "stock_sums": 3}, followOrders, upgradeBetweenOrders},
}

func writeNumbers(d *deployment, from, to int) {
	var text []byte
	for n := from; n < to; n++ {
		text = fmt.Appendln(text, n)
	}
	check(d.t, os.WriteFile(filepath.Join(d.input, fmt.Sprint(from, ".jsonl")), text, 0o600))
}

func readFiles(d *deployment, binary string) {
	writeNumbers(d, 0, 2*half)
	d.start(binary).wait()
}

func upgradeBetweenFiles(d *deployment, old, current, redeployed string) {
	bounds := []int{0, half, half + half/2, 2 * half}
	for i, binary := range []string{old, current, redeployed} {
		end := bounds[i+1]
		writeNumbers(d, bounds[i], end)
		p := d.start(binary, "--watch", "--pending-from", fmt.Sprint(end-6))
		d.await(p, fmt.Sprintf("SELECT count(*) >= %d FROM progress", end))
		p.stop()
	}
	// This run finds the input at its end, and so completes the pending calls and windows.
	d.start(redeployed).wait()
}

// insertOrders adds 1,000 orders, of which 900 have no refund, and 100 products.
func insertOrders(d *deployment, after int) {
	d.exec(fmt.Sprintf(`
		INSERT INTO orders SELECT %[1]d + n, 100, CASE WHEN n %% 10 = 0 THEN '{"reason":"late"}'::jsonb END FROM generate_series(1, 1000) n;
		INSERT INTO products SELECT %[1]d + n, jsonb_build_object('7', n), 250 FROM generate_series(1, 100) n`, after))
}

func startOrders(d *deployment, binary string) *process {
	insertOrders(d, 0)
	p := d.start(binary)
	d.await(p, "SELECT (SELECT count(*) FROM unrefunded) = 900 AND (SELECT count(*) FROM stock) = 100")
	return p
}

// changeOrders writes the second half of the input, which also changes rows of the first half.
func changeOrders(d *deployment) {
	insertOrders(d, 1000)
	d.exec(`
		UPDATE orders SET cents = 250 WHERE id = 10;
		UPDATE orders SET refund = NULL WHERE id = 20;
		DELETE FROM orders WHERE id = 30;
		UPDATE products SET cost = 300, stock = '{"7":5}' WHERE id = 1;
		DELETE FROM products WHERE id = 2`)
}

func awaitChangedOrders(d *deployment, p *process) {
	d.await(p, "SELECT EXISTS (SELECT FROM unrefunded WHERE id = 20)")
}

func finishOrders(d *deployment, p *process) {
	awaitChangedOrders(d, p)
	// The job must also follow a change that is made while it runs.
	d.exec(`INSERT INTO products VALUES (0, '{"7":1}', 1)`)
	d.await(p, "SELECT EXISTS (SELECT FROM stock WHERE id = 0)")
	p.stop()
}

func followOrders(d *deployment, binary string) {
	p := startOrders(d, binary)
	changeOrders(d)
	finishOrders(d, p)
}

func upgradeBetweenOrders(d *deployment, old, current, redeployed string) {
	startOrders(d, old).stop()
	changeOrders(d)
	p := d.start(current)
	awaitChangedOrders(d, p)
	p.stop()
	finishOrders(d, d.start(redeployed))
}
