package state

import (
	"errors"
	"time"
)

var (
	bucketPlaced = bucket("placed") // node id, instance id → nothing
	bucketUsage  = bucket("usage")  // node id → Usage
)

// Usage is what a node's containers take of it.
type Usage struct {
	Placed int // containers, running or not
	Active int // those that run, or shall
	// What the active ones have reserved: thousandths of a CPU, and bytes.
	MilliCPUs   int64
	MemoryBytes int64
}

// indexPlacement replaces old with in, in the totals and the index of their hosts.
func indexPlacement(tx *Tx, old, in *Instance) error {
	err := errors.Join(count(tx, old, -1), count(tx, in, +1))
	if old.Node != "" && old.Node != in.Node {
		err = errors.Join(err, tx.delete(bucketPlaced, key(old.Node, old.ID)))
	}
	if in.Node != "" && old.Node != in.Node {
		err = errors.Join(err, tx.putRaw(bucketPlaced, key(in.Node, in.ID), []byte{}))
	}
	return err
}

// count adds a container to its node's usage, or takes it away.
func count(tx *Tx, c *Instance, sign int) error {
	if c.Node == "" {
		return nil
	}
	u, err := tx.Usage(c.Node)
	if err != nil {
		return err
	}
	u.Placed += sign
	if c.Status.Active() {
		u.Active += sign
		u.MilliCPUs += int64(sign) * c.Spec.ReservedMilliCPUs
		u.MemoryBytes += int64(sign) * c.Spec.ReservedMemory
	}
	if u == (Usage{}) {
		return tx.delete(bucketUsage, []byte(c.Node))
	}
	return tx.put(bucketUsage, []byte(c.Node), u)
}

// Usage returns what a node's containers take of it.
func (tx *Tx) Usage(node string) (Usage, error) {
	u, _, err := get[Usage](tx, bucketUsage, []byte(node))
	return u, err
}

// UsedNodes lists the nodes that containers are placed on, removed ones included, in an order that stays the same.
func (tx *Tx) UsedNodes() (ids []string, err error) {
	err = each(tx, bucketUsage, nil, func(k []byte, _ Usage) bool {
		ids = append(ids, string(k))
		return true
	})
	return ids, err
}

// unplace takes the container from its node; what ran there is the node's to remove.
func (in *Instance) unplace() {
	in.Node, in.DockerID, in.IP, in.HostPort = "", "", "", 0
	in.ReportSeq = 0
}

// ContainerPlaced says which node has the container from here on. It is only valid for the container's current
// generation, and from feature level 2 on while that is under way: a decision which another action, or the end of this
// one, has overtaken changes nothing. Applied, it reports whether it was valid.
type ContainerPlaced struct {
	Container  string
	Generation uint64
	Node       string
}

func (c *ContainerPlaced) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Container)
	// Below level 2, an instance whose action has completed is placed, too.
	if err != nil || !ok || in.Status.Generation != c.Generation ||
		tx.FeatureLevel() >= Level2 && !in.Status.Pending() {
		return false, err
	}
	if _, known, err := tx.Node(c.Node); err != nil || !known {
		return false, err
	}
	if allowed, err := tx.volumesAllow(&in, c.Node); err != nil || !allowed {
		return false, err
	}
	in.unplace()
	in.Node = c.Node
	in.Placement++
	tx.touch(TopicPending)
	return true, in.save(tx)
}

// ContainerLost says that the node of a container is down for the leader. One that runs, or shall, goes to the node To
// and is started there; one that shall stop or be deleted is done with. It is only valid for the generation and the
// node that the leader has seen.
type ContainerLost struct {
	Container  string
	Generation uint64
	From, To   string
	At         time.Time
}

func (c *ContainerLost) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Container)
	if err != nil || !ok || in.Status.Generation != c.Generation || in.Node != c.From {
		return nil, err
	}
	from, known, err := tx.Node(c.From)
	if err != nil {
		return nil, err
	}
	if !known {
		from.Name = "(removed)"
	}
	lost := tx.logText("The Docker host %s is down. Log lines that it had not sent yet are lost.", from.Name)
	switch {
	case in.Status.Pending() && in.Status.Action == Delete:
		return nil, errors.Join(in.remove(tx), tx.reconcile(in.Container, c.At))
	case in.Status.Pending() && in.Status.Action == Stop:
		in.Status.State, in.Status.StatusAt = Exited, c.At
		in.Status.DoneGeneration = in.Status.Generation
		in.unplace()
	case c.To != "" && in.Status.Active():
		to, known, err := tx.Node(c.To)
		if err != nil || !known {
			return nil, err
		}
		if allowed, err := tx.volumesAllow(&in, c.To); err != nil || !allowed {
			return nil, err
		}
		lost += tx.logText(" The app is restarting on %s.", to.Name)
		in.unplace()
		in.Node = c.To
		in.Placement++
		in.again(c.At)
	default:
		return nil, nil
	}
	err = in.log(tx, LogEntry{Time: c.At, Level: Severe, Process: ProcessTask, Text: lost})
	if err != nil {
		return nil, err
	}
	return nil, errors.Join(in.save(tx), tx.reconcile(in.Container, c.At))
}

// again starts the instance automatically.
func (in *Instance) again(at time.Time) {
	in.goal(Start, "", at)
	in.Status.State, in.Status.StatusAt = Initial, at
}

// ContainerMoveRequested asks the container's node, which drains, to give it up. Once the Docker container is removed
// there, the container is placed and started again. It is only valid for the generation that the leader has seen.
type ContainerMoveRequested struct {
	Container  string
	Generation uint64
	At         time.Time
}

func (c *ContainerMoveRequested) apply(tx *Tx) (any, error) {
	in, ok, err := tx.Instance(c.Container)
	if err != nil || !ok || in.Status.Generation != c.Generation || in.Node == "" || !in.Status.Active() {
		return nil, err
	}
	node, _, err := tx.Node(in.Node)
	if err != nil {
		return nil, err
	}
	in.goal(Move, "", c.At)
	err = in.log(tx, LogEntry{Time: c.At, Process: ProcessTask,
		Text: tx.logText("The Docker host %s is being drained. The app is moving to another host.", node.Name)})
	if err != nil {
		return nil, err
	}
	return nil, in.save(tx)
}
