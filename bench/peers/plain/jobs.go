package main

import "strconv"

func onlyOrders(in input) (sum int64) {
	for o := range in.orders() {
		sum += o.Amount
	}
	return sum
}

func onlyEvents(in input) (sum int64) {
	for e := range in.events(false) {
		sum += e.Val
	}
	return sum
}

// fire empties the sums of a window, and returns their total.
func fire[K comparable](sums map[K]int64) (total int64) {
	for _, s := range sums {
		total += s
	}
	clear(sums)
	return total
}

// fireLists empties the lists of a window, and returns the total of their lengths.
func fireLists(lists map[string][]order) (total int64) {
	for _, records := range lists {
		total += int64(len(records))
	}
	clear(lists)
	return total
}

func totals(in input) (sum int64) {
	sums, end := map[string]int64{}, int64(60_000)
	for o := range in.orders() {
		for ; o.TS >= end; end += 60_000 {
			sum += fire(sums)
		}
		sums[o.Customer] += o.Amount
	}
	return sum + fire(sums)
}

func tumbling(in input) (sum int64) {
	sums, end := map[int64]int64{}, int64(10_000)
	for e := range in.events(false) {
		for ; e.TS >= end; end += 10_000 {
			sum += fire(sums)
		}
		sums[e.Key] += e.Val
	}
	return sum + fire(sums)
}

func buffer(in input) (sum int64) {
	lists, end := map[string][]order{}, int64(300_000)
	for o := range in.orders() {
		for ; o.TS >= end; end += 300_000 {
			sum += fireLists(lists)
		}
		lists[o.Customer] = append(lists[o.Customer], o)
	}
	return sum + fireLists(lists)
}

// deadline is an element of a queue in time order.
type deadline struct {
	at  int64
	key string
}

// join stores only the orders, because no payment can arrive before its order.
func join(in input) (sum int64) {
	open := map[string]order{}
	var queue []deadline
	for o := range in.orders() {
		for ; len(queue) > 0 && queue[0].at < o.TS; queue = queue[1:] {
			delete(open, queue[0].key)
		}
		if !o.Payment {
			open[o.ID], queue = o, append(queue, deadline{o.TS + 60_000, o.ID})
		} else if _, ok := open[o.ID]; ok {
			sum++
		}
	}
	return sum
}

func sessions(in input) (sum int64) {
	const gap = 20_000
	open := map[string][]order{}
	var queue []deadline
	for o := range in.orders() {
		for ; len(queue) > 0 && queue[0].at < o.TS; queue = queue[1:] {
			if s := open[queue[0].key]; len(s) > 0 && s[len(s)-1].TS+gap == queue[0].at {
				sum += int64(len(s))
				delete(open, queue[0].key)
			}
		}
		open[o.Customer], queue = append(open[o.Customer], o), append(queue, deadline{o.TS + gap, o.Customer})
	}
	return sum + fireLists(open)
}

// pattern keeps the last three records of a customer, while all of them are small.
func pattern(in input) (sum int64) {
	small, sweep := map[string][]order{}, int64(60_000)
	for o := range in.orders() {
		if o.TS >= sweep {
			for key, s := range small {
				if o.TS-s[len(s)-1].TS >= 60_000 {
					delete(small, key)
				}
			}
			sweep += 60_000
		}
		switch s := small[o.Customer]; {
		case o.Amount < 256 && len(s) == 3:
			s[0], s[1], s[2] = s[1], s[2], o
		case o.Amount < 256:
			small[o.Customer] = append(s, o)
		case len(s) > 0:
			if len(s) == 3 && o.Amount >= 512 && o.TS-s[0].TS < 60_000 {
				sum++
			}
			delete(small, o.Customer)
		}
	}
	return sum
}

func index(in input) (sum int64) {
	all := map[string]map[string]order{}
	for o := range in.orders() {
		byID := all[o.Customer]
		if byID == nil {
			byID = map[string]order{}
			all[o.Customer] = byID
		}
		if _, found := byID[o.ID]; found {
			sum++
		}
		byID[o.ID] = o
	}
	return sum
}

func profile(in input) (sum int64) {
	type state struct {
		last   string
		count  int64
		recent []int64
	}
	var places [64]string
	for i := range places {
		places[i] = "merchant-" + strconv.Itoa(i)
	}
	all := map[int64]*state{}
	for e := range in.events(true) {
		p := all[e.Key]
		if p == nil {
			p = new(state)
			all[e.Key] = p
		}
		if len(p.recent) == 10 {
			p.recent = p.recent[:copy(p.recent, p.recent[1:])]
		}
		p.last = places[e.Val&63]
		p.count = p.count + 1
		p.recent = append(p.recent, e.Val)
		if p.count&1023 == 0 {
			sum += p.count
		}
	}
	return sum
}
