package bundle_test

import (
	"archive/zip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"

	"kiosc/cluster/bundle"
)

func TestZip_GuessesTheCodePageAndReportsIt(t *testing.T) {
	for page, names := range map[encoding.Encoding][]string{
		charmap.CodePage850:   {"Größe.csv", "données/été.csv", "Ø 5µm.png", "São João", "ÜBER.md", "m²_Fläche.csv"},
		charmap.CodePage437:   {"TNFα.csv", "IL-1α/a.csv", "doseδ.csv"},
		charmap.CodePage852:   {"Łódź.csv", "výsledky měření.csv"},
		charmap.CodePage866:   {"данные.csv", "Отчёт №1/рис.png"},
		charmap.Windows1252:   {"Größe.csv"},
		japanese.ShiftJIS:     {"データ.csv", "表.csv", "予定表/結果.txt", "性能"}, // 表 and 能 end with \
		simplifiedchinese.GBK: {"数据.csv", "结果/图表.png", "图1.png", "目录/a.txt"},
	} {
		for _, name := range names {
			f, err := readZip(t, zipOf(t, zipped("a.R", ""), zipped(encode(t, page, name), "1")), bundle.Digest)
			require.NoError(t, err, name)
			kept, _ := pathsOf(f)
			assert.ElementsMatch(t, []string{"a.R", name}, kept, "%s", page)
			assert.Contains(t, f.Warning.String(), "guessed it: "+name)
		}
	}
	for _, raw := range []string{encode(t, charmap.CodePage437, "dose_δ.csv"), encode(t, korean.EUCKR, "결과.csv")} {
		f, err := readZip(t, zipOf(t, zipped(raw, "1")), bundle.Digest)
		require.NoError(t, err)
		assert.Contains(t, f.Warning.String(), "guessed it: "+f.Index[0].Path, "a wrong guess is visible")
	}
}

func TestZip_WrongGuessPublishesNoIgnoredFile(t *testing.T) {
	private := zipped(encode(t, charmap.CodePage850, "M²_PRIVATE.csv"), "1")
	f, err := readZip(t, zipOf(t, zipped(".kioscignore", "*_PRIVATE.csv"), private, zipped("a.R", "")), bundle.Digest)
	require.NoError(t, err)
	kept, _ := pathsOf(f)
	require.Equal(t, []string{"a.R"}, kept)
}

func TestZip_DoesNotWarnAboutCertainNames(t *testing.T) {
	for name, file := range map[string]zipFile{
		"größe.csv": zipped("gro\u0308ße.csv", ""),
		"ͼ.csv":     {FileHeader: zip.FileHeader{Name: "ͼ.csv"}},
		"a.csv":     zipped("\x9abersicht/a.csv", ""),
	} {
		f, err := readZip(t, zipOf(t, file), bundle.Digest)
		require.NoError(t, err)
		assert.Equal(t, name, f.Index[0].Path)
		assert.Empty(t, f.Warning, name)
	}
}

func TestSkipRules_DropTheFilesOfDesktops(t *testing.T) {
	files := []string{"kiosc.yaml", "title: A", ".kioscignore", "*.bam", "Icon", "", "cost$.csv", ""}
	for _, name := range []string{"Icon\r", "www/Icon\uf00d", "~$results.xlsx", "data/.~lock.a.csv#", "Desktop.ini",
		"thumbs.db", "Thumbs.db:encryptable", ".Trashes/501/old.csv", ".Trash-1000/files/old.csv", ".fseventsd/0",
		".Spotlight-V100/a", "$RECYCLE.BIN/S-1/old.csv", "System Volume Information/a", ".AppleDouble/a",
		"app.py:Zone.Identifier", "app.py\uf03aZone.Identifier", "kiosc.yaml:Zone.Identifier",
		".kioscignore:Zone.Identifier"} {
		files = append(files, name, "")
	}
	published, err := deployBoth(t, files...)
	require.NoError(t, err)
	require.Equal(t, []string{"Icon", "cost$.csv"}, published)
}

func TestScan_ExplainsLegacyFolders(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "Gr\xf6\xdfe"), 0o700))
	_, err := bundle.Scan(os.DirFS(dir))
	require.ErrorContains(t, err, "Gr?e is not in UTF-8")
}

func TestEnteredRule_EqualsTheCleanRule(t *testing.T) {
	for typed, want := range map[string]string{
		`app.py "from flask"`:               "app.py from flask",
		"app.py “from flask”":               "app.py from flask",
		"`app.py` `from flask`":             "app.py from flask",
		"\ufeffapp.py\u00a0from\u00a0flask": "app.py from flask",
		"90 app.py":                         "90: app.py",
		"- 90 : app.py\tflask":              "90: app.py flask",
		"'app.py'":                          "app.py",
		"„My Report.html“":                  `"My Report.html"`,
		"'a, b.html' x":                     `"a, b.html" x`,
		`"90" x`:                            `"90" x`,
		"app.py /flask/i":                   "app.py /(?i)flask/",
		"app.py /flask/g":                   "app.py /flask/",
		"80: *.{py,R} x":                    "80: *.py x\n80: *.R x",
		`.\src\*.py`:                        "./src/*.py",
		"gro\u0308ße.R":                     "größe.R",
		`app.py "# %%"`:                     "app.py /# %%/",
		`Procfile "app.py"`:                 `Procfile /app\.py/`,
		`app.py '"x"'`:                      `app.py /"x"/`,
		`app.py "/api/"`:                    `app.py //api//`,
		`package.json "express"`:            `package.json "express"`,
		`renv.lock "shiny"`:                 `renv.lock "shiny"`,
		`Pipfile.lock "dash"`:               `Pipfile.lock "dash"`,
		"*.R #* @get":                       "*.R #* @get",
		"```\r\n# note\r\napp.R\r\n```":     "# note\napp.R",
	} {
		for _, input := range []string{typed, want} {
			got, err := bundle.EnteredRule(input)
			assert.NoError(t, err, input)
			assert.Equal(t, want, got, input)
		}
	}
}

func TestEnteredRule_ExplainsWhatCannotMatch(t *testing.T) {
	for want, rules := range map[string][]string{
		"on its own line":   {"app.py # note", "app.py flask #note", "app.py /flask/ # note", `app.py "a" // note`},
		"one file per line": {"My Report.html", "app.R ui.R", "app.py or main.py", "app.py contains flask"},
		"one file pattern per line": {"app.py, main.py", "app.py|main.py", "!app.py", `.*\.py`, ".py", `"app.py`,
			"app.py:flask", "*.{py, R}"},
		"between slashes":      {"app.py ^import flask", "app.py flask|dash", "app.py /^x", "app.R library(“x”)"},
		"Start it with a path": {"app.py: flask", "50:", "/app.py", `""`},
	} {
		for _, rule := range rules {
			_, err := bundle.EnteredRule(rule)
			assert.ErrorContains(t, err, want, rule)
		}
	}
}

func TestEnteredRule_KeepsStoredLines(t *testing.T) {
	const stored = "app.py \"quoted\"\r\napp.py # %%"
	got, err := bundle.EnteredRule(stored+"\n'new.py'", stored)
	require.NoError(t, err)
	require.Equal(t, "app.py \"quoted\"\napp.py # %%\nnew.py", got)
	matches, _, err := detectIn(t, map[string]string{"app.py": "quoted"}, bundle.Runtime{Name: "r", Rule: stored})
	require.NoError(t, err)
	require.Empty(t, matches, "the quotes of a stored rule are part of its text")
}
