package client

import (
	"context"
	"io"
)

// BackupHeader is the response header with the ID of a backup that awaits confirmation.
const BackupHeader = "Kiosc-Backup"

// backupFormat is the encrypted format. It is requested in the query, which earlier managers ignore without a warning.
const backupFormat = 2

// BackupInput holds the passphrase that encrypts a backup.
type BackupInput struct {
	Passphrase string `json:"passphrase"`
	// Confirm means that the caller will call ConfirmBackup. Otherwise a complete download counts as a success.
	Confirm bool `json:"-"`
}

// BackupResult reports what became of a downloaded backup.
type BackupResult struct {
	ID    string `json:"id"`
	Error string `json:"error,omitempty"` // empty if the backup is stored and verified
}

// BackupStream is the content of a backup.
type BackupStream struct {
	io.ReadCloser
	// ID is for ConfirmBackup. It is empty if the manager expects no confirmation.
	ID string
}

// Backup streams a backup. Check it with "kiosc backup verify", which detects truncation. The caller must close the
// stream.
func (c *Client) Backup(ctx context.Context, in BackupInput) (*BackupStream, error) {
	body, header, err := c.downloadWithHeader(ctx,
		post("/kioscadmin/api/backup").param("format", backupFormat).param("confirm", in.Confirm).json(in))
	if err != nil {
		return nil, err
	}
	return &BackupStream{ReadCloser: body, ID: header.Get(BackupHeader)}, nil
}

// ConfirmBackup reports the result of a backup, to any manager.
func (c *Client) ConfirmBackup(ctx context.Context, result BackupResult) error {
	return c.exec(ctx, post("/kioscadmin/api/backup/result").json(result))
}
