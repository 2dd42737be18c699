package webui

import (
	"io"

	"kiosc/cluster/fault"
	"kiosc/manager/web/incoming"
)

// checkImageForm checks a multipart form and its CSRF token.
func checkImageForm(v *request) error {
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
	return v.checkToken(fields)
}

// withUploadedImage passes the file of a form that checkImageForm has accepted to use.
func withUploadedImage(v *request, use func(io.Reader) error) error {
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
