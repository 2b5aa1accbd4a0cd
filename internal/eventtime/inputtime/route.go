package inputtime

import "slices"

// Origin is a source, or an operator that assigns event time.
type Origin struct {
	// ID is the same in all processes of an attempt.
	ID int
	// Name describes the origin in messages.
	Name        string
	Parallelism int
	// Bound is the out-of-orderness of its strategy in milliseconds.
	Bound int64
	// HidesBound is true if it makes watermarks and Bound is 0. A custom generator can then trail by any amount.
	HidesBound bool
	// SharesTime is true if all subtasks emit the watermark of the source as a whole, even while they are idle.
	SharesTime bool
	// InputDelay is the most by which the operators before an assigner hold the watermark back, in milliseconds.
	InputDelay int64
	// Assigns is true for an operator. Derived is true if that operator gets its records from other origins.
	Assigns, Derived bool
}

// Route describes all paths from an origin to the outputs of a stage.
type Route struct {
	*Origin
	// Shuffled is true if each subtask of the stage depends on all subtasks of the origin. Otherwise it depends on the
	// subtask with its own index.
	Shuffled bool
	// Replaced is true if, on every path, a later origin replaces the watermarks.
	Replaced bool
	// MinDelay and MaxDelay bound the milliseconds by which the operators of one path hold the watermark back.
	MinDelay, MaxDelay int64
}

// Merge adds a route to a list that has one route for each origin.
func Merge(routes []Route, r Route) []Route {
	i := slices.IndexFunc(routes, func(known Route) bool { return known.Origin == r.Origin })
	if i < 0 {
		return append(routes, r)
	}
	known := &routes[i]
	shuffled := known.Shuffled || r.Shuffled
	switch {
	case known.Replaced:
		*known = r
	case !r.Replaced:
		known.MinDelay = min(known.MinDelay, r.MinDelay)
		known.MaxDelay = max(known.MaxDelay, r.MaxDelay)
	}
	known.Shuffled = shuffled
	return routes
}

// Delay returns the most by which the operators on some routes hold the watermark back, as far as the graph shows it.
func Delay(routes []Route) (delay int64) {
	for _, r := range routes {
		switch {
		case r.Replaced:
		case r.Assigns:
			delay = max(delay, r.InputDelay+r.Bound+r.MaxDelay)
		default:
			delay = max(delay, r.MaxDelay)
		}
	}
	return delay
}

// Producer is the other end of a channel.
type Producer struct {
	// Edge is the index of the channel's edge among the inputs of the consumer.
	Edge    int
	Subtask int
}

// Topology describes the inputs of a subtask. With the zero value, all channels are independent.
type Topology struct {
	// Edges has, for each incoming edge, the routes to the stage of its producers.
	Edges [][]Route
	// Producers has an element for each channel.
	Producers []Producer
}

// edge is an incoming edge.
type edge struct {
	routes []Route
	// minLag and maxLag bound how far the edge's watermark trails the newest record of an origin. delay is the most that
	// operators contribute. Behind a source with a bound of 5 s and a join that holds back 900 s, they are 905, 905 and
	// 900.
	minLag, maxLag, delay int64
	// minDelay is minLag without the bounds. hidesBound is true if maxLag may lack a bound.
	minDelay   int64
	hidesBound bool
	// slack is how far the edge trails the fastest other edge if the origins of both are equally far.
	slack int64
	// stored is the watermark that the edge would have if its assigners were at their Stored watermarks, or none.
	stored int64
	// origins is the number of origins whose watermarks the edge carries.
	origins int
	// sharesTime is the result of routesShareTime.
	sharesTime bool
	// highest is the highest watermark of its channels that have not ended. Combiner.recompute sets it.
	highest int64
}

// distanceTo returns how far e trails another edge if the origins of both are equally far. A hidden bound is taken to
// be that of the other edge. A join that holds back 900 s behind a custom generator thus trails a source with a bound
// of 5 s by 900 s, and not by 895.
func (e *edge) distanceTo(other *edge) int64 {
	if e.hidesBound {
		return e.maxLag - other.minDelay
	}
	return e.maxLag - other.minLag
}

// route returns the route from an origin, or nil.
func (e *edge) route(origin int) *Route {
	for i := range e.routes {
		if e.routes[i].ID == origin {
			return &e.routes[i]
		}
	}
	return nil
}

// Trailing returns how far an event time is behind the newest records of the origins, at most. With the watermark 11:45
// behind a join that holds back 15 minutes, 11:40 trails by 20 minutes. It returns 0 if that is unknown.
func (c *Combiner) Trailing(at int64) (millis int64) {
	if at == none || c.output == none || c.output == end {
		return 0
	}
	for _, e := range c.edges {
		millis = max(millis, c.output-at+e.maxLag+1)
	}
	return millis
}

// routesShareTime reports whether one channel of an edge can deliver a watermark that stems from the records of another,
// and all channels are certain to reach that watermark. The first needs an origin whose subtasks were not shuffled,
// because notices cover a shuffle. The second needs SharesTime in every origin.
func routesShareTime(routes []Route) (shares bool) {
	for _, r := range routes {
		switch {
		case r.Replaced:
		case !r.SharesTime:
			return false
		case !r.Shuffled:
			shares = true
		}
	}
	return shares
}

// computeLags sets the fields of the edges that follow from their routes and from the notices of the origins.
func (c *Combiner) computeLags() {
	for i := range c.edges {
		e := &c.edges[i]
		*e = edge{routes: e.routes, minLag: end, minDelay: end, stored: none}
		e.sharesTime = routesShareTime(e.routes)
		e.hidesBound = slices.ContainsFunc(e.routes, func(r Route) bool { return r.HidesBound })
		for _, r := range e.routes {
			if r.Replaced {
				continue
			}
			o := c.origin(r.ID)
			e.origins++
			e.stored = max(e.stored, earlier(o.stored, r.MaxDelay))
			own := max(r.Bound, o.delay)
			e.minLag = min(e.minLag, r.MinDelay+own)
			e.maxLag = max(e.maxLag, r.MaxDelay+own+o.trails)
			e.minDelay = min(e.minDelay, r.MinDelay+own-r.Bound)
			if !r.Assigns {
				own = 0
			}
			e.delay = max(e.delay, r.MaxDelay+own+min(o.trails, r.InputDelay))
		}
	}
	for i := range c.edges {
		e := &c.edges[i]
		for j := range c.edges {
			if j != i {
				e.slack = max(e.slack, e.distanceTo(&c.edges[j]))
			}
		}
	}
}
