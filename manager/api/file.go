package api

import (
	"encoding/hex"
	"net/url"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/files"
	"kiosc/manager/web/incoming"
)

var filesMedia = media{"application/vnd.bihealth.sodar-core.filesfolders+json", []string{"2.0"}}

// maxFileForm bounds a body without a file, in bytes.
const maxFileForm = 1 << 20

func (a *API) registerFiles(app *fiber.App) {
	api := app.Group("/files/api")
	a.route(api, "/folder/list-create/:project<guid>", filesMedia,
		methods{fiber.MethodGet: a.listFolders, fiber.MethodHead: a.listFolders, fiber.MethodPost: a.createFolder}).
		get(about{
			summary: "List a project's folders",
			right:   auth.ViewFiles,
			query:   []query{pageQuery},
			out:     listOf[client.Folder](),
		}).
		post(about{
			summary: "Create a folder",
			right:   auth.AddFiles,
			in:      client.FileInput{},
			needs:   []string{"name"},
			out:     client.Folder{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/folder/retrieve-update-destroy/:item<guid>", filesMedia, methods{fiber.MethodGet: a.showFolder,
		fiber.MethodHead: a.showFolder, fiber.MethodPut: a.changeFolder, fiber.MethodPatch: a.changeFolder,
		fiber.MethodDelete: a.deleteFolder}).
		get(about{summary: "Show a folder", right: auth.ViewFiles, out: client.Folder{}}).
		put(about{
			summary: "Update a folder",
			right:   auth.UpdateOwnFiles,
			in:      client.FileInput{},
			needs:   []string{"name"},
			out:     client.Folder{},
		}).
		patch(about{
			summary: "Update a folder",
			right:   auth.UpdateOwnFiles,
			in:      client.FileInput{},
			out:     client.Folder{},
		}).
		del(about{summary: "Delete an empty folder", right: auth.UpdateOwnFiles, status: fiber.StatusNoContent})
	a.route(api, "/file/list-create/:project<guid>", filesMedia,
		methods{fiber.MethodGet: a.listFiles, fiber.MethodHead: a.listFiles, fiber.MethodPost: a.createFile}).
		get(about{
			summary: "List a project's files",
			right:   auth.ViewFiles,
			query:   []query{pageQuery},
			out:     listOf[client.File](),
		}).
		post(about{
			summary: "Upload a file",
			right:   auth.AddFiles,
			in:      client.FileInput{},
			needs:   []string{"name"},
			file:    true,
			out:     client.File{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/file/retrieve-update-destroy/:item<guid>", filesMedia, methods{fiber.MethodGet: a.showFile,
		fiber.MethodHead: a.showFile, fiber.MethodPut: a.changeFile, fiber.MethodPatch: a.changeFile,
		fiber.MethodDelete: a.deleteFile}).
		get(about{summary: "Show a file", right: auth.ViewFiles, out: client.File{}}).
		put(about{
			summary: "Update a file",
			right:   auth.UpdateOwnFiles,
			in:      client.FileInput{},
			needs:   []string{"name"},
			file:    true,
			out:     client.File{},
		}).
		patch(about{
			summary: "Update a file",
			right:   auth.UpdateOwnFiles,
			in:      client.FileInput{},
			file:    true,
			out:     client.File{},
		}).
		del(about{summary: "Delete a file", right: auth.UpdateOwnFiles, status: fiber.StatusNoContent})
	a.route(api, "/file/serve/:item<guid>", filesMedia, reading(a.serveFile)).
		get(about{summary: "Download a file", right: auth.ViewFiles, text: "application/octet-stream"})
	api.All("/*", notFound)
}

func folderAsJSON(d state.Folder) client.Folder {
	return client.Folder{
		Name:         d.Name,
		Parent:       orNull(d.Parent),
		Owner:        d.Owner,
		Project:      d.Project,
		Description:  d.Description,
		DateModified: timestamp(d.ModifiedAt),
		UUID:         d.ID,
	}
}

func fileAsJSON(f state.File) client.File {
	return client.File{Folder: client.Folder{Name: f.Name, Parent: orNull(f.Folder), Owner: f.Owner, Project: f.Project,
		Description: f.Description, DateModified: timestamp(f.ModifiedAt), UUID: f.ID},
		Size: f.Size, ContentType: f.ContentType, Hash: hex.EncodeToString(f.Hash)}
}

func (a *API) listFolders(c *fiber.Ctx, actor auth.Actor) error {
	folders, _, err := a.allFiles(c, actor)
	if err != nil {
		return err
	}
	return list(c, folders, func(d files.FolderView) (client.Folder, error) { return folderAsJSON(d.Folder), nil })
}

func (a *API) listFiles(c *fiber.Ctx, actor auth.Actor) error {
	_, all, err := a.allFiles(c, actor)
	if err != nil {
		return err
	}
	return list(c, all, func(f files.FileView) (client.File, error) { return fileAsJSON(f.File), nil })
}

func (a *API) allFiles(c *fiber.Ctx, actor auth.Actor) ([]files.FolderView, []files.FileView, error) {
	return a.service.Files.All(actor, id(c, "project"))
}

func (a *API) createFolder(c *fiber.Ctx, actor auth.Actor) error {
	in, up, err := fileForm(c, nil)
	up.Close()
	if err != nil {
		return err
	}
	in.require("name")
	meta := fileMeta(in, files.Input{})
	if err := in.err(); err != nil {
		return err
	}
	d, err := a.service.Files.AddFolder(c.UserContext(), actor, id(c, "project"), meta)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, folderAsJSON(d))
}

func (a *API) showFolder(c *fiber.Ctx, actor auth.Actor) error {
	d, err := a.service.Files.Folder(actor, id(c, "item"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, folderAsJSON(d.Folder))
}

func (a *API) changeFolder(c *fiber.Ctx, actor auth.Actor) error {
	item := id(c, "item")
	old, err := a.service.Files.Folder(actor, item)
	if err != nil {
		return err
	}
	in, up, err := fileForm(c, nil)
	up.Close()
	if err != nil {
		return err
	}
	meta := changedMeta(c, in, files.Input{Folder: old.Parent, Name: old.Name, Description: old.Description})
	if err := in.err(); err != nil {
		return err
	}
	d, err := a.service.Files.ChangeFolder(c.UserContext(), actor, item, meta)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, folderAsJSON(d))
}

// deleteFolder deletes an empty one only: no program has seen a list of what would go with it.
func (a *API) deleteFolder(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Files.RemoveFolder(c.UserContext(), actor, id(c, "item"), ""))
}

func (a *API) createFile(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project")
	in, up, err := fileForm(c, func() (*files.Upload, error) {
		return a.service.Files.BeginUpload(c.UserContext(), actor, project)
	})
	defer up.Close()
	if err != nil {
		return err
	}
	in.require("name")
	meta := fileMeta(in, files.Input{})
	if up == nil {
		in.fault("file", "No file was submitted.")
	}
	if err := in.err(); err != nil {
		return err
	}
	f, err := up.Add(c.UserContext(), meta)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, fileAsJSON(f))
}

func (a *API) showFile(c *fiber.Ctx, actor auth.Actor) error {
	f, err := a.service.Files.Get(actor, id(c, "item"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, fileAsJSON(f.File))
}

// changeFile changes what is told of a file, and its content where one came.
func (a *API) changeFile(c *fiber.Ctx, actor auth.Actor) error {
	item := id(c, "item")
	old, err := a.service.Files.Get(actor, item)
	if err != nil {
		return err
	}
	in, up, err := fileForm(c, func() (*files.Upload, error) {
		return a.service.Files.BeginReplacement(c.UserContext(), actor, item)
	})
	defer up.Close()
	if err != nil {
		return err
	}
	was := files.Input{Folder: old.Folder, Name: old.Name, Description: old.Description}
	meta := changedMeta(c, in, was)
	if err := in.err(); err != nil {
		return err
	}
	f := old.File
	if meta != was || up == nil {
		if f, err = a.service.Files.Change(c.UserContext(), actor, item, meta); err != nil {
			return err
		}
	}
	if up != nil {
		if f, err = up.Replace(c.UserContext(), item); err != nil {
			return err
		}
	}
	return render(c, fiber.StatusOK, fileAsJSON(f))
}

func (a *API) deleteFile(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Files.Remove(c.UserContext(), actor, id(c, "item")))
}

// serveFile sends the content. It is an attachment: a browser must not show a file of somebody's as a page of Kiosc.
func (a *API) serveFile(c *fiber.Ctx, actor auth.Actor) error {
	f, content, err := a.service.Files.Open(actor, id(c, "item"))
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, f.ContentType)
	c.Set(fiber.HeaderContentDisposition, "attachment; filename*=UTF-8''"+url.PathEscape(f.Name))
	c.Set(fiber.HeaderContentSecurityPolicy, "sandbox; default-src 'none'")
	c.Set(fiber.HeaderETag, `"`+hex.EncodeToString(f.Hash)+`"`)
	return c.SendStream(content, int(f.Size))
}

// fileMeta reads what is told of a file or folder; fields that are missing stay as they are.
func fileMeta(in *input, meta files.Input) files.Input {
	sent := bind[client.FileInput](in)
	meta.Name = valueOr(ifSet(sent.Name), meta.Name)
	meta.Description = valueOr(sent.Description, meta.Description)
	meta.Folder = valueOr(sent.Folder, meta.Folder)
	if meta.Folder != "" {
		parsed, err := uuid.Parse(meta.Folder)
		if err != nil {
			in.fault("folder", "There is no such folder.")
		}
		meta.Folder = parsed.String()
	}
	return meta
}

// changedMeta is fileMeta for PUT, which says all, and PATCH.
func changedMeta(c *fiber.Ctx, in *input, old files.Input) files.Input {
	if c.Method() == fiber.MethodPut {
		in.require("name")
		old = files.Input{}
	}
	return fileMeta(in, old)
}

// fileForm reads a body in any form that clients of SODAR send: JSON, or a form with or without a file. A file is taken
// into the upload that begin makes; where begin is nil, none is expected. The upload is nil where no file came, and
// else is the caller's to close, also after an error.
func fileForm(c *fiber.Ctx, begin func() (*files.Upload, error)) (in *input, up *files.Upload, err error) {
	if !incoming.IsForm(c) {
		if err := incoming.Read(c, maxFileForm); err != nil {
			return nil, nil, err
		}
		in, err = decode(c)
		return in, nil, err
	}
	fields, err := incoming.Form(c, func(_ map[string]string, f incoming.File) error {
		if begin == nil || f.Field != "file" {
			return fault.Field(f.Field, "This field does not accept a file.")
		}
		if up == nil {
			if up, err = begin(); err != nil {
				return err
			}
		}
		return up.Take(c.UserContext(), f, f.Name, f.ContentType)
	})
	if err != nil {
		return nil, up, err
	}
	in, err = streamedInput(c, fields)
	return in, up, err
}
