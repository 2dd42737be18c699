package site

import (
	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

// ClusterStatus is the cluster as one manager sees it.
type ClusterStatus = client.ClusterStatusOf[msg.Text]

// NodeStatus is the status of a manager or Docker host.
type NodeStatus = client.NodeStatusOf[msg.Text]

// PlacedContainer is a container on a Docker host.
type PlacedContainer = client.PlacedContainerOf[msg.Text]
