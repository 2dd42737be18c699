package webui

import (
	"io"

	"kiosc/cluster/fault"
	"kiosc/manager/web/incoming"
)

// withUploadedImage checks a multipart form and its CSRF token, and passes its file to use.
func withUploadedImage(v *request, use func(io.Reader) error) error {
	if err := incoming.CheckForm(v.Ctx); err != nil {
		return err
	}
	form, err := v.MultipartForm()
	if err != nil {
		return incoming.ErrBroken
	}
	fields := make(map[string]string)
	for name, values := range form.Value {
		fields[name] = values[0]
	}
	if err := v.checkToken(fields); err != nil {
		return err
	}
	upload, err := v.FormFile("file")
	if err != nil {
		return fault.Field("picture", "Select an image file to upload.")
	}
	file, err := upload.Open()
	if err != nil {
		return err
	}
	defer file.Close()
	return use(file)
}
