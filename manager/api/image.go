package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/images"
	"kiosc/manager/web/incoming"
)

func (a *API) registerImages(app *fiber.App) {
	api := app.Group("/containers/api")
	a.route(api, "/images/:project<guid>", containerMedia, methods{fiber.MethodGet: answer(a.listImages),
		fiber.MethodPost: answer(a.createImage), fiber.MethodDelete: a.removeImage}).
		get(about{
			summary: "List a project's pushed and archived images",
			right:   auth.ViewContainer,
			out:     []client.Image{},
		}).
		post(about{
			summary: "Complete an image push",
			right:   auth.ManageImages,
			in:      client.ImageInput{},
			needs:   []string{"name", "config"},
			out:     client.Image{},
		}).
		del(about{
			summary: "Remove a pushed image",
			right:   auth.ManageImages,
			query:   []query{{"image", "string", "Name or ID of the image."}},
			status:  fiber.StatusNoContent,
		})
	a.route(api, "/images/upload/:project<guid>", containerMedia,
		methods{fiber.MethodPost: answer(a.startImageUpload)}).
		post(about{
			summary: "Start or resume an image push",
			right:   auth.ManageImages,
			in:      client.ImageUploadInput{},
			needs:   []string{"name", "blobs"},
			out:     client.ImageUpload{},
		})
	// The web server streams request bodies only below /files/.
	a.route(app.Group("/files/api"), "/image-blob/:project<guid>/:digest", filesMedia,
		methods{fiber.MethodPost: a.uploadImageBlob}).
		post(about{
			summary: "Upload the configuration or a layer of an image",
			right:   auth.ManageImages,
			in:      struct{}{},
			file:    true,
			status:  fiber.StatusNoContent,
		})
}

func asImage(i images.Image) client.Image {
	return client.Image{
		Name:        state.ShortImage(i.Name),
		ID:          i.Config.Digest,
		Manifest:    i.Manifest.Digest,
		Platform:    i.Platform,
		Size:        i.Size(),
		Pushed:      i.Pushed,
		Current:     i.Current,
		PushedBy:    i.User,
		UsedBy:      i.UsedBy,
		Created:     timestamp(i.At),
		Unprotected: i.Damage.Text().String(),
		Warnings:    msg.Strings(i.Warnings),
	}
}

func (a *API) listImages(c *fiber.Ctx, actor auth.Actor) ([]client.Image, error) {
	list, err := a.service.Images.Images(actor, id(c, "project"))
	out := []client.Image{}
	for _, image := range list {
		out = append(out, asImage(image))
	}
	return out, err
}

func (a *API) startImageUpload(c *fiber.Ctx, actor auth.Actor) (out client.ImageUpload, err error) {
	in, err := body[client.ImageUploadInput](c, "name", "blobs")
	if err != nil {
		return out, err
	}
	var blobs []oci.Blob
	for _, b := range in.Blobs {
		blobs = append(blobs, oci.Blob(b))
	}
	out.Missing, err = some(a.service.Images.StartPush(c.UserContext(), actor, id(c, "project"), in.Name, blobs))
	return out, err
}

func (a *API) uploadImageBlob(c *fiber.Ctx, actor auth.Actor) error {
	received := false
	fields, err := incoming.Form(c, func(_ map[string]string, f incoming.File) error {
		if received || f.Field != "file" {
			return fault.Field("file", "Upload exactly one file.")
		}
		received = true
		return a.service.Images.PushBlob(c.UserContext(), actor, id(c, "project"), named(c, "digest"), f)
	})
	if err != nil {
		c.Context().SetConnectionClose() // the rest of the body is still there
		return err
	}
	if !received {
		return fault.Field("file", "No file was submitted.")
	}
	_, err = streamedInput(c, fields)
	return gone(c, err)
}

func (a *API) createImage(c *fiber.Ctx, actor auth.Actor) (client.Image, error) {
	in, err := body[client.ImageInput](c, "name", "config")
	if err != nil {
		return client.Image{}, err
	}
	image, err := a.service.Images.FinishPush(c.UserContext(), actor, id(c, "project"), in.Name, in.Config)
	return asImage(image), err
}

func (a *API) removeImage(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Images.RemoveImage(c.UserContext(), actor, id(c, "project"), c.Query("image")))
}
