package matrix_test

import (
	"strings"

	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/manager/auth"
)

// helloImage has the content that withFile sends as its layer.
var (
	helloImage = ocitest.Image{Name: "hello", Layers: []string{"hello"}}
	helloLayer = oci.BlobOf([]byte("hello"))
)

var imageOperations = []operation{
	{
		name:  "list images",
		right: auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Images.Images(a, c.place.id); return err },
		rest:  []string{"GET /containers/api/images/{project}"},
		pages: []string{"GET /containers/images/{project}"},
	},
	{
		name:  "start a push",
		right: auth.ManageImages,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Images.StartPush(c.ctx, a, c.place.id, "hello", []oci.Blob{helloLayer})
			return err
		},
		rest: []string{`POST /containers/api/images/upload/{project} {"name":"hello","blobs":[{"digest":"` +
			helloLayer.Digest + `","size":5}]}`},
	},
	{
		name:  "upload a layer",
		right: auth.ManageImages,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Images.PushBlob(c.ctx, a, c.place.id, c.id("layer"), strings.NewReader("hello"))
		},
		rest: []string{"POST /files/api/image-blob/{project}/{layer} file:name=layer"},
	},
	{
		name:  "complete a push",
		right: auth.ManageImages,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Images.FinishPush(c.ctx, a, c.place.id, "hello", c.id("image config"))
			return err
		},
		rest: []string{`POST /containers/api/images/{project} {"name":"hello","config":"{image config}"}`},
	},
	{
		name:  "remove an image",
		right: auth.ManageImages,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Images.RemoveImage(c.ctx, a, c.place.id, c.id("image"))
		},
		rest:  []string{"DELETE /containers/api/images/{project}?image={image}"},
		pages: []string{"POST /containers/images/remove/{project} image={image}"},
	},
}
