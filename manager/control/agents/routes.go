package agents

import (
	"slices"
	"time"

	"kiosc/cluster/wire"
)

// Direct is the route to an agent over this manager's own session. Any other route is the id of the manager that
// relays.
const Direct = ""

// doubtFor is how long a session that didn't answer in time is the last route to its node. A dead one is noticed
// meanwhile.
const doubtFor = 15 * time.Second

// Routes lists the routes to a node's agent, in the order in which they are to be tried, and returns a channel that is
// closed when any node's routes change.
func (h *Hub) Routes(node string) (routes []string, changed <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	routes = h.relays(node)
	switch {
	case h.sessions[node] == nil:
	case time.Now().Before(h.doubted[node]):
		routes = append(routes, Direct)
	default:
		routes = slices.Insert(routes, 0, Direct)
	}
	return routes, h.routed
}

// relays lists the other managers that have a session with the node. h.mu is held.
func (h *Hub) relays(node string) (managers []string) {
	for id := range h.routes[node] {
		managers = append(managers, id)
	}
	slices.Sort(managers)
	return managers
}

// ConnectedTo lists the managers other than this one that have a session with the node, and tells whether this has.
func (h *Hub) ConnectedTo(node string) (others []string, here bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.relays(node), h.sessions[node] != nil
}

// doubt makes this manager's own session with a node the last route to it for some time.
func (h *Hub) doubt(node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.doubted[node] = time.Now().Add(doubtFor)
}

// routesChanged wakes those who wait for another route to a node. h.mu is held.
func (h *Hub) routesChanged() {
	h.epoch.Add(1)
	close(h.routed)
	h.routed = make(chan struct{})
}

// Agents is the list of this manager's sessions, for the other managers.
func (h *Hub) Agents() *wire.PeerAgents {
	h.mu.Lock()
	defer h.mu.Unlock()
	list := &wire.PeerAgents{}
	for id, s := range h.sessions {
		list.Nodes = append(list.Nodes, id)
		list.Processes = append(list.Processes, s.hello.Process)
		if s.stopping {
			list.Stopping = append(list.Stopping, id)
		}
		if s.silent {
			list.Silent = append(list.Silent, id)
		}
	}
	return list
}

// announce sends the list of sessions to the other managers.
func (h *Hub) announce() {
	h.announcing.Lock()
	defer h.announcing.Unlock()
	if h.cfg.Mesh != nil {
		h.cfg.Mesh.Tell(h.Agents())
	}
}

// Told takes what another manager tells of itself.
func (h *Hub) Told(from string, msg any) {
	h.heardFrom(from)
	switch m := msg.(type) {
	case *wire.PeerAgents:
		h.setRoutes(from, m)
	case *wire.Visits:
		h.visits.told(from, m.Open)
	}
}

// Left forgets what a manager has told that has gone.
func (h *Hub) Left(from string) {
	h.setRoutes(from, &wire.PeerAgents{})
	h.visits.told(from, nil)
}

func (h *Hub) setRoutes(through string, agents *wire.PeerAgents) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for node, by := range h.routes {
		delete(by, through)
		if len(by) == 0 {
			delete(h.routes, node)
		}
	}
	delete(h.relayed, through)
	if len(agents.Nodes) > 0 {
		h.relayed[through] = newRelay(agents)
	}
	for i, node := range agents.Nodes {
		if h.routes[node] == nil {
			h.routes[node] = make(map[string]string)
		}
		process := "" // an older kiosc doesn't tell
		if len(agents.Processes) == len(agents.Nodes) {
			process = agents.Processes[i]
		}
		h.routes[node][through] = process
	}
	h.routesChanged()
}
