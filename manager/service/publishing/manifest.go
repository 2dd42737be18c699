package publishing

import (
	"cmp"
	"encoding/json"
	"path"
	"regexp"
	"strconv"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment/derive"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

// manifest is the part of manifest.json that selects the runtime. Package derive reads the rest.
type manifest struct {
	Metadata struct {
		Mode       string `json:"appmode"`
		HTML       string `json:"primary_html"`
		Document   string `json:"primary_rmd"`
		Entrypoint string
	}
	Environment struct{ Image string }
}

const static = "static"

// runtimes has the runtime of each supported app mode.
var runtimes = map[string]string{
	static:             static,
	"shiny":            "shiny",
	"rmd-shiny":        "rmarkdown",
	"quarto-shiny":     "quarto",
	"api":              "plumber",
	"python-api":       "flask",
	"python-dash":      "dash",
	"python-fastapi":   "fastapi",
	"python-gradio":    "gradio",
	"python-panel":     "panel",
	"python-shiny":     "shiny-python",
	"python-streamlit": "streamlit",
	"jupyter-voila":    "voila",
}

func errUnsupported(mode string) error {
	text := msg.New("Kiosc cannot run content of the type \"%s\" from a publishing client. Deploy the folder with "+
		"kiosc deploy and your own image or template.", human.Truncate(mode, 64))
	switch mode {
	case "rmd-static":
		text = "Kiosc does not render R Markdown. Publish the rendered document instead: in RStudio, choose \"Publish " +
			"finished document only\"; in R, render it and pass the HTML file to rsconnect::deployDoc()."
	case "quarto-static":
		text = "Kiosc does not render Quarto documents. Publish the rendered files instead: run \"quarto publish " +
			"connect\", or choose \"Publish finished document only\" in RStudio."
	case "jupyter-static":
		text = "Kiosc does not render notebooks. Publish the rendered notebook with \"rsconnect deploy notebook " +
			"--static\", or run it as a dashboard with \"rsconnect deploy voila\"."
	}
	return fault.New(fault.Invalid, text)
}

// readManifest is a bundles.ReadManifest.
func (u *upload) readManifest(raw []byte, files bundle.Index) (stored []byte, err error) {
	var m manifest
	var fields map[string]json.RawMessage
	text, err := textfile.Decode(raw)
	if err != nil || json.Unmarshal(text, &m) != nil || json.Unmarshal(text, &fields) != nil || m.Metadata.Mode == "" {
		return nil, fault.New(fault.Invalid, "manifest.json is not valid JSON, or has no metadata.appmode. Generate "+
			"it again.")
	}
	if u.Runtime = runtimes[m.Metadata.Mode]; u.Runtime == "" {
		return nil, errUnsupported(m.Metadata.Mode)
	}
	if err := u.chooseMainFile(&m, files); err != nil {
		return nil, err
	}
	if m.Environment.Image != "" {
		u.Notes = append(u.Notes, "Warning: The image in the manifest is not used. Set repository and tag in kiosc.yaml.")
	}
	if u.Runtime == static {
		return nil, nil // visitors could download it
	}
	// These have the names and checksums of skipped files, and password hashes.
	delete(fields, "files")
	delete(fields, "users")
	fields[derive.ManifestDecides] = json.RawMessage("true")
	return json.MarshalIndent(fields, "", "  ")
}

// chooseMainFile leaves the choice to the runtime's detection rule if the manifest names no file.
func (u *upload) chooseMainFile(m *manifest, files bundle.Index) error {
	named := cmp.Or(m.Metadata.HTML, m.Metadata.Document, m.Metadata.Entrypoint)
	var candidates []string
	switch mode := m.Metadata.Mode; {
	case mode == "shiny":
		candidates = []string{"server.R", "app.R"} // in Shiny's order
	case mode == "api":
		candidates = []string{"entrypoint.R", "plumber.R"}
	case named == "":
		return nil
	case strings.HasPrefix(mode, "python-"):
		candidates, u.Object = pythonFiles(named)
	default:
		candidates = []string{named}
	}
	for _, name := range candidates {
		if u.MainFile = find(files, name); u.MainFile != "" {
			return nil
		}
	}
	return fault.New(fault.Invalid, msg.New("The upload has no file %s, which starts the app, or that file is skipped. "+
		"Check the selected files and the entry point.", human.Truncate(strings.Join(candidates, " / "), bundle.MaxPath)))
}

// find prefers the exact spelling. Windows and macOS accept any.
func find(files bundle.Index, name string) string {
	name = bundle.NormalName(name)
	if _, ok := files.FindContent(name); ok {
		return name
	}
	for _, f := range files {
		if f.Regular() && strings.EqualFold(f.Path, name) {
			return f.Path
		}
	}
	return ""
}

// escapedRune is how the entry point of a Shiny Express app spells a character of its file's name.
var escapedRune = regexp.MustCompile(`_[0-9a-f]{1,6}_`)

// pythonFiles returns the files that an entry point such as "api.main:app" can mean, and its object.
func pythonFiles(entrypoint string) (files []string, object string) {
	module, object, _ := strings.Cut(entrypoint, ":")
	if module == "shiny.express.app" {
		return []string{escapedRune.ReplaceAllStringFunc(object, func(code string) string {
			n, _ := strconv.ParseInt(strings.Trim(code, "_"), 16, 32) // the pattern has matched
			return string(rune(n))
		})}, ""
	}
	if extension := path.Ext(module); extension == ".py" || extension == ".ipynb" {
		files = []string{module}
	}
	dir := strings.ReplaceAll(module, ".", "/")
	return append(files, dir+".py", dir+"/__init__.py"), object
}
