package client_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"kiosc/manager/client"
)

// This example changes a container's image tag and keeps its other settings.
func Example() {
	c, err := client.New(client.Config{URL: "https://kiosc.example.org", Token: os.Getenv("KIOSC_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	var change client.ContainerInput
	change.Tag = client.Set("1.28")
	app, err := c.UpdateContainer(context.Background(), "0b4cb5d2-6f0e-4d4f-9d6e-0f0a3c1b7a55", change)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(app.Title, app.Status)
}
