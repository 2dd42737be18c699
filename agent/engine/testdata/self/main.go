// Command self tells which Docker containers an engine takes for Kiosc itself, one name a line, and how large the disk
// with Docker's data is.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"kiosc/agent/engine"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	e, err := engine.Open(ctx, engine.Config{ClusterID: "test", NodeID: "test", NetworkMode: engine.ModeHost})
	if err != nil {
		log.Fatal(err)
	}
	defer e.Close()
	disks, err := e.Disks(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("disks=%d,%d\n", len(disks), disks[0].Total)
	resources, err := e.Resources(ctx, false)
	if err != nil {
		log.Fatal(err)
	}
	for _, c := range resources.Containers {
		if c.Self {
			fmt.Println(c.Name)
		}
	}
}
