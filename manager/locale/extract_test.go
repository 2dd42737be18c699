package locale_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const msgPackage = "kiosc/cluster/msg"

// extractor finds message keys by their types, and the code that misuses these types.
type extractor struct {
	keys     map[string][]string // the files that use each key
	problems []string

	positions *token.FileSet
	imports   types.Importer
	checked   map[string]*types.Package // with their unexported constants
	pkg       *types.Package
	info      *types.Info
	file      string
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// extract reads Kiosc's packages among root and its dependencies.
func extract(t *testing.T, root string) *extractor {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles",
		root)
	// With the flags of make build, Go reuses the packages that it compiled for the kiosc binary. The race detector's
	// cgo would make it compile nearly all of them again.
	list.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false -trimpath")
	list.Stderr = t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	x := &extractor{keys: map[string][]string{}, positions: token.NewFileSet(), checked: map[string]*types.Package{}}
	exports := make(map[string]string)
	x.imports = importer.ForCompiler(x.positions, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	for listing := json.NewDecoder(bytes.NewReader(out)); listing.More(); {
		var p listedPackage
		require.NoError(t, listing.Decode(&p))
		exports[p.ImportPath] = p.Export
		if strings.HasPrefix(p.ImportPath, "kiosc/") && p.ImportPath != msgPackage {
			require.NoError(t, x.read(p))
		}
	}
	slices.Sort(x.problems)
	x.problems = slices.Compact(x.problems)
	return x
}

func (x *extractor) read(p listedPackage) (err error) {
	files := make([]*ast.File, len(p.GoFiles))
	for i, name := range p.GoFiles {
		if files[i], err = parser.ParseFile(x.positions, filepath.Join(p.Dir, name), nil, 0); err != nil {
			return err
		}
	}
	x.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	if x.pkg, err = (&types.Config{Importer: x.imports}).Check(p.ImportPath, x.positions, files, x.info); err != nil {
		return err
	}
	x.checked[p.ImportPath] = x.pkg
	for i, file := range files {
		x.file = p.ImportPath + "/" + p.GoFiles[i]
		ast.Inspect(file, x.visit)
	}
	if x.pkg.Name() != "webui" {
		return nil
	}
	messages, err := x.imports.Import(msgPackage)
	if err != nil {
		return err
	}
	w := templateWalker{pkg: x.pkg, info: x.info, text: messages.Scope().Lookup("Text").Type(), visit: x.visitAction}
	return w.walkPages(filepath.Join(p.Dir, "templates"), files)
}

func (x *extractor) add(key string) { x.keys[key] = append(x.keys[key], x.file) }

func (x *extractor) report(place any, problem string) {
	if n, ok := place.(ast.Node); ok {
		place = x.positions.Position(n.Pos())
	}
	x.problems = append(x.problems, fmt.Sprint(place, ": ", problem))
}

func isType(t types.Type, name string) bool {
	return t != nil && strings.TrimPrefix(t.String(), "*") == msgPackage+"."+name
}

func (x *extractor) isMessage(e ast.Expr) bool {
	return isType(x.info.TypeOf(e), "Text") || isType(x.info.TypeOf(e), "Format")
}

func (x *extractor) visit(n ast.Node) bool {
	if e, ok := n.(ast.Expr); ok && x.info.Types[e].Value != nil && x.isMessage(e) {
		x.add(constant.StringVal(x.info.Types[e].Value))
		return false
	}
	switch n := n.(type) {
	case *ast.BinaryExpr, *ast.SliceExpr:
		if x.isMessage(n.(ast.Expr)) {
			x.report(n, "key built at run time")
		}
	case *ast.AssignStmt:
		if n.Tok == token.ADD_ASSIGN && x.isMessage(n.Lhs[0]) {
			x.report(n, "key built at run time")
		}
	case *ast.CallExpr:
		x.visitCall(n)
	}
	return true
}

func (x *extractor) visitCall(call *ast.CallExpr) {
	name, conversion := types.ExprString(call.Fun), x.info.Types[call.Fun].IsType()
	switch {
	case conversion && x.isMessage(call):
		x.report(call, "key built at run time")
	case (conversion || name == "len") && x.isMessage(call.Args[0]):
		x.report(call, "encoding used as text")
	case name == "msg.New":
		x.checkArguments(call.Args[0], call.Args[1:])
	case name == "msg.Plural":
		x.checkArguments(call.Args[1], call.Args[:1])
		x.checkArguments(call.Args[2], call.Args[:1])
	case name == "msg.Join":
		if separator := x.info.Types[call.Args[0]].Value; separator == nil || hasWords(constant.StringVal(separator)) {
			x.report(call, "separator is not constant punctuation")
		}
	case name == "msg.Enum":
		x.addEnum(call, x.info.TypeOf(call.Args[0]))
	}
}

func (x *extractor) checkArguments(key ast.Expr, args []ast.Expr) {
	if x.info.Types[key].Value == nil {
		x.report(key, "key built at run time")
		return
	}
	var given []operand
	for _, arg := range args {
		given = append(given, operand{typ: x.info.TypeOf(arg)})
	}
	x.checkVerbs(key, constant.StringVal(x.info.Types[key].Value), given)
}

func (x *extractor) checkVerbs(place any, key string, args []operand) {
	fits := func(verb string, arg operand) bool {
		if verb != "%d" || arg.typ == nil {
			return verb == "%s" || verb == "%d"
		}
		basic, ok := arg.typ.Underlying().(*types.Basic)
		// An argument with a String method would not appear as a number.
		return ok && basic.Info()&types.IsInteger != 0 && types.NewMethodSet(arg.typ).Lookup(nil, "String") == nil
	}
	if !slices.EqualFunc(verbsOf(key), args, fits) {
		x.report(place, "arguments do not match the key")
	}
}

func (x *extractor) addEnum(place any, t types.Type) {
	named, ok := t.(*types.Named)
	if !ok || x.checked[named.Obj().Pkg().Path()] == nil {
		x.report(place, "not an enumeration")
		return
	}
	declared := x.checked[named.Obj().Pkg().Path()].Scope()
	for _, name := range declared.Names() {
		if c, ok := declared.Lookup(name).(*types.Const); ok && c.Type().String() == t.String() {
			x.add(constant.StringVal(c.Val()))
		}
	}
}

func (x *extractor) visitAction(place, function string, args []operand) {
	switch function {
	case "", "print", "printf":
		if slices.ContainsFunc(args, func(arg operand) bool { return isType(arg.typ, "Text") }) {
			x.report(place, "message printed without tr")
		}
	case "tr":
		if args[0].literal != nil {
			x.add(args[0].literal.Text)
		} else if !isType(args[0].typ, "Text") {
			x.report(place, "tr needs a message")
		}
	case "msg":
		if args[0].literal == nil {
			x.report(place, "key built at run time")
			return
		}
		x.add(args[0].literal.Text)
		x.checkVerbs(place, args[0].literal.Text, args[1:])
	}
}

func TestExtract_ReportsMisuse(t *testing.T) {
	x := extract(t, "./testdata/misuse")
	require.Contains(t, x.keys, "%s has %d apps.")
	var got []string
	for _, problem := range x.problems {
		_, problem, _ = strings.Cut(problem, "misuse.go:")
		got = append(got, problem)
	}
	require.ElementsMatch(t, []string{
		"9:3: key built at run time",
		"10:3: key built at run time",
		"11:3: encoding used as text",
		"12:11: arguments do not match the key",
		"13:11: arguments do not match the key",
		"14:3: not an enumeration",
		"15:3: separator is not constant punctuation",
	}, got)
}
