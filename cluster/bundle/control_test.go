package bundle_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"kiosc/cluster/bundle"
)

// deployBoth reads index.html and further files, given as alternating names and contents, as a folder and as a zip
// file. It returns the further files that would be published.
func deployBoth(t *testing.T, files ...string) (published []string, err error) {
	t.Helper()
	dir, archive := fstest.MapFS{"index.html": {}}, []zipFile{zipped("App/index.html", "")}
	for i := 0; i < len(files); i += 2 {
		dir[files[i]] = &fstest.MapFile{Data: []byte(files[i+1])}
		archive = append(archive, zipped("App/"+files[i], files[i+1]))
	}
	scanned, err := bundle.ScanNamed(dir, "App")
	unzipped, zipErr := readZip(t, zipOf(t, archive...), bundle.Digest)
	assert.Equal(t, err, zipErr, "%q", files)
	published, _ = pathsOf(scanned)
	fromZip, _ := pathsOf(unzipped)
	assert.Equal(t, published, fromZip, "%q", files)
	return slices.DeleteFunc(published, func(name string) bool { return name == "index.html" }), err
}

func encode(t *testing.T, e encoding.Encoding, text string) string {
	raw, err := e.NewEncoder().String(text)
	require.NoError(t, err)
	return raw
}

func TestIgnoreFile_MisnamedStopsTheDeployment(t *testing.T) {
	for _, name := range []string{".Kioscignore", ".KIOSCIGNORE", ".kioscignore.txt", ".kioscignore.rtf",
		".kioscignore.rtfd/TXT.rtf", ".kioscignore.yml", ".kioscignore.md", "kioscignore", "kioscignore.txt",
		"_kioscignore", ".kiosc-ignore", ".kiosc_ignore", "kiosc.ignore", ".kioscignore ", " .kioscignore",
		".kioscignore.", ".kioscignore copy", ".kioscignore (1)", " - Kopie.kioscignore", "Copy of .kioscignore",
		".kioskignore", ".kioscingore.txt", ".kiosc\u200bignore", "．ｋｉｏｓｃｉｇｎｏｒｅ",
		"data/.kioscignore", "data/.Kioscignore.txt"} {
		for _, other := range [][]string{nil, {".kioscignore", ".*\n*.txt\n.kioscignore"}} {
			_, err := deployBoth(t, append(other, name, "*.csv", "data/patients.csv", "1")...)
			assert.ErrorContains(t, err, "would have no effect", "%q beside %q", name, other)
		}
	}
	_, err := deployBoth(t, ".kioscignore.bak", "*.csv")
	assert.ErrorContains(t, err, "would have no effect")
	_, err = deployBoth(t, ".kioscignore/patients.csv", "1")
	assert.ErrorContains(t, err, "plain text file")
}

func TestConfigFile_MisnamedIsNeverPublished(t *testing.T) {
	for _, name := range []string{"Kiosc.yaml", "KIOSC.YAML", "kiosc.YML", "kiosc.yaml.txt", "kiosc.yaml.rtf",
		"kiosc.yaml.rtfd", "kiosc.yaml ", " kiosc.yaml", "kiosc.yaml.", ".kiosc.yaml", "kiosc copy.yaml", "kiosc (1).yaml",
		"kiosc - Kopie.yaml", "Copy of kiosc.yaml", "kiosc_yaml.txt", "kiosc.ymal", "kiosk.yaml", "kiosc.prod.yaml",
		"kiosc-LAPTOP.yaml"} {
		_, err := deployBoth(t, name, "environment: {KEY: secret}")
		assert.ErrorContains(t, err, "rename it to kiosc.yaml", name)
		harmless := [][]string{{"kiosc.yaml", "title: A", ".kioscignore", "!*"}}
		if name == strings.TrimSpace(name) {
			harmless = append(harmless, []string{".kioscignore", name})
		}
		for _, other := range harmless {
			published, err := deployBoth(t, append(other, name, "environment: {KEY: secret}")...)
			assert.Empty(t, published, name)
			assert.NoError(t, err, "%q beside %q", name, other)
		}
	}
}

func TestControlFiles_OrdinaryFoldersDeploy(t *testing.T) {
	kept := []string{".dockerignore", ".github/workflows/kiosc-deploy.yml", ".gitignore", ".kiroignore", "config.yaml",
		"docs/kioscignore.html", "kiosc", "kiosc-notes.txt", "kioscignore-demo/a.txt", "kiosk.yaml", "sub/kiosk.yaml"}
	files := []string{".kioscignore", "# Gr\xf6\xdfe\n.kioscignore.txt\n!kiosk.yaml\nvendor/\ndata/*"}
	for _, name := range append([]string{".kioscignore~", ".kioscignore.swp", "._.kioscignore", ".kioscignore.txt",
		"vendor/.kioscignore", "data/.kioscignore", "kiosc.yaml.example", "kiosc.example.yaml", "demo/KIOSC.yaml",
		"Icon\r"}, kept...) {
		files = append(files, name, "")
	}
	published, err := deployBoth(t, files...)
	require.NoError(t, err)
	require.Equal(t, kept, published)
}

func TestIgnoreFile_EncodingIsReadOrRefused(t *testing.T) {
	const name = "Patienten-Größe.csv"
	list := "# privat\r\n" + name + "\r\n"
	utf16 := func(order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
		return encode(t, unicode.UTF16(order, mark), text)
	}
	for _, raw := range []string{"\ufeff" + list, "a\n\ufeff" + name, "a\r" + name + "\r", "a\u2028" + name,
		name + "\x1a", utf16(unicode.LittleEndian, unicode.UseBOM, list), utf16(unicode.BigEndian, unicode.UseBOM, list),
		utf16(unicode.LittleEndian, unicode.IgnoreBOM, list), utf16(unicode.BigEndian, unicode.IgnoreBOM, list),
		encode(t, utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), list), "Patienten-GrÃ¶ÃŸe.csv"} {
		published, err := deployBoth(t, ".kioscignore", raw, name, "1")
		assert.NoError(t, err, "%q", raw)
		assert.Empty(t, published, "%q", raw)
	}
	for _, raw := range []string{encode(t, charmap.Windows1252, list), encode(t, charmap.Macintosh, list),
		encode(t, charmap.CodePage850, list), encode(t, japanese.ShiftJIS, "患者.csv"), "Gr\ufffde.csv",
		encode(t, utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), "a.csv"),
		utf16(unicode.LittleEndian, unicode.IgnoreBOM, "中.csv\n"),
		"a\n" + utf16(unicode.LittleEndian, unicode.IgnoreBOM, "b"),
		utf16(unicode.LittleEndian, unicode.UseBOM, "a\r\n") + "patients.csv\r\n", "{\\rtf1\\ansi\npatients.csv}",
		"PK\x03\x04"} {
		_, err := deployBoth(t, ".kioscignore", raw, name, "1")
		assert.ErrorContains(t, err, "UTF-8", "%q", raw)
	}
}

func TestIgnoreFile_SkipsWhatALineMeans(t *testing.T) {
	for name, lines := range map[string][]string{
		"data/Patients.CSV": {"patients.csv", "*.csv", "DATA/", `data\*`, `.\data\patients.csv`,
			`data\\patients.csv`,
			"data//patients.csv", `"data\Patients.CSV"`, "'Patients.CSV'", "“Patients.CSV”", "`Patients.CSV`",
			"Patients.CSV # private", "- Patients.CSV", "* Patients.CSV", "• Patients.CSV", "Patients.CSV;;",
			"a.csv, Patients.CSV", "*.tsv *.csv", "raw, data", "*.{tsv,csv}", "*.[ct]sv", "\u200bPatients\u00ad.CSV\u00a0",
			"＊.csv", "[[:upper:]]*.CSV", "[P]atients.CSV"},
		"gro\u0308ße.csv":   {"größe.csv", "GRO\u0308ßE.csv"},
		"ana's list-1.csv":  {"ana’s\u00a0list–1.csv", `ana's\ list-1.csv`, `"a b.csv" "ana's list-1.csv"`},
		"run7.csv":          {"run[[:digit:]].csv", "run[![:alpha:]].csv", "run[[:punct:][:digit:]].csv"},
		"data/[1] list.csv": {"[1] list.csv", `data\[1] list.csv`, `\[1\] list.csv`},
		"a*.csv":            {`a\*.csv`},
		" a.csv ":           {` a.csv\ `},
		"#1.csv":            {`\#1.csv`},
	} {
		for _, line := range lines {
			published, err := deployBoth(t, ".kioscignore", line, name, "1")
			assert.NoError(t, err, line)
			assert.Empty(t, published, line)
		}
	}
}

func TestIgnoreFile_SkipsNothingElse(t *testing.T) {
	for _, line := range []string{"*.py,cover", "*,v", "*,", "old app.py", "* notes", "[A-Z]*", "*.csv # app.py",
		"/build/app.py", "build/app.py", "App/*", "App/*.csv", "/tmp/cache/*", "~$*", "// note", "*.py\n!app.py"} {
		published, err := deployBoth(t, ".kioscignore", line, "app.py", "")
		assert.NoError(t, err, line)
		assert.Equal(t, []string{"app.py"}, published, line)
	}
	published, err := deployBoth(t, ".kioscignore", "*.csv\n!PUBLIC.csv\n!\"public.csv\"", "public.csv", "")
	require.NoError(t, err)
	require.Empty(t, published, "a negation must be exact")
}

func TestIgnoreFile_RefusesPathsFromOutside(t *testing.T) {
	for _, line := range []string{`"C:\Users\ana\App\data\a.csv"`, `\\server\share\*.csv`, "~/App/data", "../App/data",
		"/Users/ana/App/*.csv", "/scratch/ana/App/data/a.csv", "App/data/*.csv", `app\data\`} {
		_, err := deployBoth(t, ".kioscignore", "#\n"+line, "data/a.csv", "1")
		assert.ErrorContains(t, err, "line 2 of .kioscignore starts in another folder", line)
	}
	besideWrapper := zipOf(t, zipped(".kioscignore", "data/*.csv"), zipped("App/data/a.csv", ""))
	_, err := readZip(t, besideWrapper, bundle.Digest)
	assert.ErrorContains(t, err, "starts in another folder")
}

func TestControlFiles_LinksAndSpecialFiles(t *testing.T) {
	link := func(target string) *fstest.MapFile {
		return &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte(target)}
	}
	f, err := bundle.Scan(fstest.MapFS{".kioscignore": link(".gitignore"), ".gitignore": {Data: []byte("*.csv")},
		"kiosc.yaml": link("conf/prod.yaml"), "conf/prod.yaml": {Data: []byte("title: A")}, "a.csv": {}})
	require.NoError(t, err)
	kept, _ := pathsOf(f)
	assert.Equal(t, []any{[]string{".gitignore"}, "title: A"}, []any{kept, f.Config})

	for _, name := range []string{".kioscignore", "kiosc.yaml"} {
		for _, file := range []*fstest.MapFile{link("gone"), {Mode: fs.ModeNamedPipe}, {Mode: fs.ModeDir}} {
			_, err := bundle.Scan(fstest.MapFS{name: file, "a.csv": {}})
			assert.ErrorContains(t, err, "plain text file", name)
		}
		inZip := zipped(name, "other")
		inZip.SetMode(fs.ModeSymlink)
		_, err := readZip(t, zipOf(t, inZip, zipped("other", "*.csv"), zipped("a.csv", "")), bundle.Digest)
		assert.ErrorContains(t, err, "plain text file", name)
	}
}

type forbiddenFS struct {
	fstest.MapFS
	name string
}

func (f forbiddenFS) Open(name string) (fs.File, error) {
	if name == f.name {
		return nil, fs.ErrPermission
	}
	return f.MapFS.Open(name)
}

func TestControlFiles_UnreadableStopsTheDeployment(t *testing.T) {
	for _, name := range []string{".kioscignore", "kiosc.yaml"} {
		_, err := bundle.Scan(forbiddenFS{fstest.MapFS{name: {}, "a.csv": {}}, name})
		assert.ErrorIs(t, err, fs.ErrPermission, name)
	}
}

func TestZip_WhoseIgnoreFileMayNotApply(t *testing.T) {
	_, err := readZip(t, zipOf(t, zipped(".kioscignore", "*.csv"), zipped(".kioscignore", ""), zipped("a.csv", "")),
		bundle.Digest)
	assert.ErrorContains(t, err, "listed twice")

	list := zipped(".kioscignore", "Пациенты.csv\nGröße.tsv")
	misread := zipped(encode(t, charmap.Windows1251, "Пациенты.csv"), "")
	_, err = readZip(t, zipOf(t, list, misread), bundle.Digest)
	assert.ErrorContains(t, err, "does not state the encoding")
	f, err := readZip(t, zipOf(t, list, zipped("Gr\x94\xe1e.tsv", ""), zipped("\x9abersicht.html", "")), bundle.Digest)
	require.NoError(t, err)
	kept, _ := pathsOf(f)
	require.Equal(t, []string{"Übersicht.html"}, kept)
}

func TestConfigFile_EncodingIsReadOrRefused(t *testing.T) {
	const text = "title: Größe “für” 5 €\n"
	for _, raw := range []string{encode(t, charmap.Windows1252, text),
		encode(t, unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), text), strings.ReplaceAll(text, "\n", "\r")} {
		f, err := bundle.Scan(fstest.MapFS{"kiosc.yaml": {Data: []byte(raw)}, "index.html": {}})
		require.NoError(t, err)
		assert.Equal(t, text, f.Config)
	}
	for _, raw := range []string{encode(t, charmap.Macintosh, "title: für"),
		encode(t, charmap.CodePage850, "title: Größe"),
		encode(t, charmap.Windows1251, "title: Пациенты"), `{\rtf1 title: A}`} {
		_, err := deployBoth(t, "kiosc.yaml", raw)
		assert.ErrorContains(t, err, "UTF-8", "%q", raw)
	}
}
