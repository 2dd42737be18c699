package api

import (
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
	"kiosc/manager/web/download"
)

func (a *API) registerBackups(api fiber.Router) {
	a.route(api, "/backup", adminMedia, methods{fiber.MethodPost: a.backup}).
		post(about{
			summary: "Create a backup of the cluster state, for use with kiosc restore",
			right:   auth.Administer,
			in:      client.BackupInput{},
			needs:   []string{"passphrase"},
			text:    fiber.MIMEOctetStream,
			query: []query{
				{"format", "integer", "Backup format: 2 is encrypted, 1 is not."},
				{"confirm", "boolean", "Count the backup only after a request to backup/result with the ID in the " +
					client.BackupHeader + " header."},
			},
		})
	a.route(api, "/backup/result", adminMedia, methods{fiber.MethodPost: a.backupResult}).
		post(about{
			summary: "Report whether a backup was stored and verified",
			right:   auth.Administer,
			in:      client.BackupResult{},
			needs:   []string{"id"},
			status:  fiber.StatusNoContent,
		})
}

// backup streams a backup. An interrupted one lacks its checksum, so it is never taken for a whole one.
func (a *API) backup(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.BackupInput](c, "passphrase")
	if err != nil {
		return err
	}
	request := site.BackupRequest{Passphrase: in.Passphrase, OldCommand: isOldCommand(c)}
	if request.Format, err = strconv.Atoi(c.Query("format", "0")); err != nil {
		return fault.Field("format", "A valid integer is required.")
	}
	if request.Confirm, err = strconv.ParseBool(c.Query("confirm", "false")); err != nil {
		return fault.Field("confirm", "Must be a valid boolean.")
	}
	backup, err := a.service.Site.Backup(c.UserContext(), actor, request)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEOctetStream)
	if request.Confirm {
		c.Set(client.BackupHeader, backup.ID)
		download.Generate(c, backup.Write, backup.Sent)
	} else {
		download.Deliver(c, backup.Write, backup.Sent)
	}
	return nil
}

// isOldCommand recognizes "kiosc backup" of the releases that named no format. Their requests are identical, although
// only the last of them reads format 2. Other clients, such as curl, send other headers.
func isOldCommand(c *fiber.Ctx) bool {
	return c.Context().QueryArgs().Len() == 0 &&
		strings.HasPrefix(c.Get(fiber.HeaderUserAgent), "Go-http-client/") &&
		c.Get(fiber.HeaderAccept) == fiber.MIMEApplicationJSON &&
		c.Get(fiber.HeaderContentType) == fiber.MIMEApplicationJSON
}

func (a *API) backupResult(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.BackupResult](c, "id")
	if err != nil {
		return err
	}
	return gone(c, a.service.Site.ConfirmBackup(c.UserContext(), actor, in))
}
