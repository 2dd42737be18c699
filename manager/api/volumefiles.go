package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/web/download"
	"kiosc/manager/web/incoming"
)

// registerVolumeFiles uses POST for reading, too. As for an export, that keeps apps in Kiosc's origin out, and it keeps
// file names out of the logs of reverse proxies.
func (a *API) registerVolumeFiles(api fiber.Router, volume string) {
	post := func(path string, types media, h handler, text about) {
		a.route(api, path+volume, types, methods{fiber.MethodPost: h}).post(text)
	}
	post("/files", volumeMedia, a.untilClosed(a.listVolumeFiles), about{
		summary: "List a folder of a volume or a snapshot",
		right:   auth.ExportVolume,
		in:      client.VolumeFilesInput{},
		out:     client.VolumeFiles{},
	})
	post("/download", anyMedia, a.downloadFromVolume, about{
		summary: "Download a file of a volume or a snapshot, or a folder as a tar archive",
		right:   auth.ExportVolume,
		in:      client.VolumeDownloadInput{},
		text:    client.VolumeFileType,
	})
	post("/upload", volumeMedia, a.untilClosed(a.uploadToVolume), about{
		summary: "Upload a file or a folder into a volume while its apps run; the other fields must precede the file",
		right:   auth.UpdateVolume,
		in:      client.VolumeUploadInput{},
		file:    true,
		out:     client.VolumeWrite{},
	})
	post("/restore-path", volumeMedia, a.untilClosed(a.restoreVolumePath), about{
		summary: "Restore a file or folder from a snapshot while the volume's apps run, and wait for it",
		right:   auth.UpdateVolume,
		in:      client.RestorePathInput{},
		out:     client.VolumeWrite{},
	})
}

func (a *API) listVolumeFiles(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.VolumeFilesInput](c)
	if err != nil {
		return err
	}
	files, err := a.service.Volumes.Files(c.UserContext(), actor, volumeRef(c), in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, files)
}

func (a *API) downloadFromVolume(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.VolumeDownloadInput](c)
	if err != nil {
		return err
	}
	d, err := a.service.Volumes.Download(a.closing, actor, volumeRef(c), in)
	if err != nil {
		return err
	}
	return download.SendUntrusted(c, d.Name, d.ContentType, d)
}

func (a *API) uploadToVolume(c *fiber.Ctx, actor auth.Actor) error {
	var written *client.VolumeWrite
	_, err := incoming.Form(c, func(fields map[string]string, f incoming.File) error {
		if written != nil {
			return fault.Field("file", "Only the first file was uploaded. Send one file per request.")
		}
		in, err := streamedInput(c, fields)
		if err != nil {
			return err
		}
		options := bind[client.VolumeUploadInput](in)
		if err := in.err(); err != nil {
			return err
		}
		result, err := a.service.Volumes.Upload(c.UserContext(), actor, volumeRef(c), options, f)
		written = &result
		return err
	})
	if err != nil {
		c.Context().SetConnectionClose() // the rest of the body is unread
	}
	switch {
	case err == nil && written != nil:
		return render(c, fiber.StatusOK, written)
	case err == nil || !incoming.IsForm(c):
		return fault.Field("file", "No file was submitted. Send it as multipart/form-data.")
	}
	return err
}

func (a *API) restoreVolumePath(c *fiber.Ctx, actor auth.Actor) error {
	in, err := optionalBody[client.RestorePathInput](c)
	if err != nil {
		return err
	}
	written, err := a.service.Volumes.RestorePath(c.UserContext(), actor, volumeRef(c), in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, written)
}
